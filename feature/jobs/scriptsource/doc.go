// Package scriptsource finds the scripts in a folder or a git repository, so that the command line
// can put them into the library. It runs with the user's rights, never in the node.
//
// It follows no symbolic link. It checks out nothing from a repository, so none of the repository's
// filters, hooks or submodules run. It reports every file that is not hidden, either as a script or
// with the reason why the file was skipped.
package scriptsource
