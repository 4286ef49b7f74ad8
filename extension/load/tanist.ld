/* The kernel maps code in runs of 64 KiB. So code that neither an open nor a commit runs lies
   apart, where it takes no memory: JSON, the status, exceptions, and unused parts of libstdc++. */
SECTIONS {
    .text.rare : {
        *(.text.unlikely .text.unlikely.* .text.*nlohmann* .text.*status_document*)
        *(.text._ZN6tanist*_json* .text._ZN6tanist*commit_ruleERKNS_7Control*)
        *libstdc++.a:cp-demangle.o(.text*)
        *libstdc++.a:floating_from_chars.o(.text*)
        *libgcc_eh.a:*(.text*)
    }
} INSERT AFTER .fini;
