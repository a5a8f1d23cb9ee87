// Package manual writes what the commands say of themselves in two more forms: a
// man page for each, and one page of the manual with all.
//
//	commands (cobra) --+--> --help         read by people at a prompt
//	                +--> Man            warren-invite.1, in packages
//	                +--> Markdown       docs/verbs.md, in the manual
//
// The commands are the one source: nothing is written here that they do not say,
// but what all of them share (global flags, exit codes, files). The text
// depends on the commands and the version alone, so that packages can be built
// again bit for bit.
//
// On the one page, flags that many commands have in common are explained once, and
// linked from the others. Hidden commands and flags are left out. Nothing is read
// from the system.
package manual
