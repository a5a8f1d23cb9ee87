// Package winpkg finds the package managers Chocolatey and winget, and asks them which programs are
// outdated. It also prepares the commands that run managers and installers as SYSTEM. The inventory
// and the patch jobs both use it, so that they agree.
//
// A manager is used only if nobody but administrators can change its executable, its folder or a
// folder above it.
//
// Chocolatey prints a list for scripts. winget prints only tables for people, in the machine's
// language. The parsers work on every system. Unless the output is known to be complete, they
// return an error together with the programs that they could read. So output that is not understood
// is never mistaken for an empty list.
//
// The package installs nothing. A manager that is asked for outdated programs uses the network and
// its own cache.
package winpkg
