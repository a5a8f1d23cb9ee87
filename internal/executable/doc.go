// Package executable finds a place from which Linux lets a helper program run.
//
// Hardened machines forbid programs in memory (vm.memfd_noexec=2), or mount the state folder noexec.
// Either place will do. Where both are forbidden, the error names both settings, and no third place
// is tried. The files have no name, so a crash leaves nothing behind.
//
// Other systems have only Noexec.
package executable
