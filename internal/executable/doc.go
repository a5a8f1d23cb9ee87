// Package executable finds a place from which Linux lets a helper program run.
//
// Hardened machines forbid running programs from memory (vm.memfd_noexec=2), or mount the state
// folder noexec. The package uses whichever of these two places is allowed. If both are forbidden,
// the error names both settings, and no third place is tried. The files have no name, so a crash
// leaves nothing behind.
//
// On other systems, the package has only the function Noexec.
package executable
