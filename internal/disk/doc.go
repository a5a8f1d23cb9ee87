// Package disk replaces and locks files and tells free space, on every system.
//
// A replacement writes a temporary file beside the old one and renames it, so readers
// see the old contents or the new. The caller says by a Sync what a power cut may undo.
// After an error the temporary file is gone; a crash may leave it behind.
//
//	Replace, ReplaceFunc   warren's own files; one writer at a time for each path
//	Save                   Replace for private state, in a folder that it creates
//	Publish                files that people and other programs write too
//	Rewrite                Publish that keeps the owner, mode and ACL of an existing file
//	Replacement            the same in steps, for content that arrives from elsewhere
//	Commit                 the caller creates the temporary file
//	ReplaceProgram         a program that may be running, on Windows
//
// Locks never wait, and end when the file is closed or the process ends.
//
// On Windows, a file that another program has open cannot be renamed or removed, and
// virus scanners open each file after it is written. Rename and Patiently wait for them.
//
// Checksums and earlier generations are the callers' business: see node/platform.
package disk
