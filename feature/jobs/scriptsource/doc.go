// Package scriptsource finds the scripts in a folder or a git repository, for the
// command line to put into the library. It runs with the rights of the person, never
// in the node.
//
// Promises: no symbolic link is followed, and nothing of a repository is checked out,
// so none of its filters, hooks or submodules run. Every file that is not hidden is
// reported, as a script or with the reason why it is none.
package scriptsource
