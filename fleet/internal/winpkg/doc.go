// Package winpkg finds Chocolatey and winget, asks them which programs are outdated, and prepares
// them and installers to run as SYSTEM. The inventory and the patch jobs share it, so they agree.
//
// A manager is used only if nobody but administrators can change it, its folder or a folder
// above it.
//
// Chocolatey prints a list for scripts. winget prints only tables for people, in the machine's
// language. The parsers are portable, and return an error beside whatever they could read
// unless the output is known to be complete. So an output that is not understood never passes
// for an empty list.
//
// The package installs nothing. A manager that is asked uses the network and its own cache.
package winpkg
