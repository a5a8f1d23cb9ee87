// Package winpkg finds Chocolatey and winget, and prepares them and installers to run as SYSTEM.
//
// A program is found only if nobody but administrators can change it, its folder or a folder
// above it.
package winpkg
