// Package files is the session kind that reads and writes a device's files.
//
//	technician ==== session ====> Kind ---- socket pair ----> helper process
//	                              (node)                      (the granted OS user)
//
// The node opens no file itself. It starts its own binary again as the OS user that the policy
// grants, and passes bytes to and from this helper, so the kernel decides what may be read and
// written. The request chooses the helper's protocol: SFTP (package sftpserver) or the protocol of
// `warren cp` (package filecopy).
//
// The helper starts in the user's home folder and ends with the session. It is not confined to any
// folder. On Windows two pipes replace the socket pair.
package files
