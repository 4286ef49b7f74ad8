if {[info exists ::env(TANIST_EXTENSION)]} {
    sqlite3 tanist :memory:
    tanist enable_load_extension 1
    tanist eval {SELECT load_extension($::env(TANIST_EXTENSION))}
    tanist close
    # An engine may create a file in its directory while a test deletes that. Tcl's error would end the test file.
    rename do_delete_file delete_once
    proc do_delete_file {args} {
        for {set tries 1} {$tries < 20 && [catch {delete_once {*}$args}]} {incr tries} {after 50}
        if {$tries == 20} {delete_once {*}$args}
    }
}
if {[info exists ::env(TANIST_SUITE_WAL)]} {
    set ::G(perm:dbconfig) {catch {$::dbhandle eval {PRAGMA journal_mode=wal}}}
}
