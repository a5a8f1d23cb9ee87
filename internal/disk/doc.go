// Package disk replaces and locks files and reports free space, on every operating system.
//
// A replacement writes a temporary file beside the old one and renames it, so readers see either
// the old contents or the new. The caller chooses with a Sync value how much of this must survive a
// power cut. After an error the temporary file is gone; a crash may leave it behind.
//
//	Replace, ReplaceFunc   for warren's own files, with one writer at a time for each path
//	Save                   like Replace, for private state; creates the folder
//	Publish                for files that people and other programs write too
//	Rewrite                like Publish, but keeps the owner, mode and ACL of an existing file
//	Replacement            like Rewrite, in steps, for content that arrives from elsewhere
//	Commit                 for a temporary file that the caller has created
//	ReplaceProgram         for a program that may be running, on Windows
//
// Taking a lock never waits. A lock ends when the file is closed or the process ends.
//
// On Windows, a file that another program has open cannot be renamed or removed, and virus scanners
// open each file after it is written. Rename and RetryWhileInUse wait for such programs.
//
// The package keeps neither checksums nor earlier versions of a file; see node/platform for those.
package disk
