/* The kernel maps code in runs of 64 KiB. So code that neither an open nor a commit runs lies
   apart, where it takes no memory: JSON, the status, exceptions, and unused parts of libstdc++.
   std::filesystem brings the locales and streams along. */
SECTIONS {
    .text.rare : {
        *(.text.unlikely .text.unlikely.* .text.*nlohmann* .text.*status_document* .text.*filesystem*)
        *(.text._ZN6tanist*_json* .text._ZN6tanist*commit_ruleERKNS_7Control*)
        *libstdc++.a:cp-demangle.o(.text*)
        *libstdc++.a:floating_from_chars.o(.text*)
        *libstdc++.a:*locale*.o(.text._Z*)
        *libstdc++.a:*_members*.o(.text._Z*)
        *libstdc++.a:*codecvt*.o(.text._Z*)
        *libstdc++.a:*facets.o(.text._Z*)
        *libstdc++.a:*stream*.o(.text._Z*)
        *libstdc++.a:*wstring*.o(.text._Z*)
        *libgcc_eh.a:*(.text*)
    }
} INSERT AFTER .fini;
