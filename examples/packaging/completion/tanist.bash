# Completion of tanist and tanistd, for the package bash-completion.
_tanist() {
    local cur prev words cword word
    _init_completion -n : || return
    # Names come from other nodes. `compgen -W` would run a command that one of them holds.
    while read -r word; do
        [[ $word == "$cur"* ]] && COMPREPLY+=("$(printf %q "$word")")
    done < <("${BASH_SOURCE[0]%/*}/../../tanist/complete" "${words[@]:0:cword}" "$cur")
    __ltrim_colon_completions "$cur"
}
complete -o default -F _tanist tanist tanistd
