// Package remotefs is a device's file system as the console's file panel uses
// it: list, upload, download, rename, delete, and edit a small file.
//
//	page --WebSocket--> web/console --> FS --SFTP in a files session--> device
//
// Promises: an upload is written under a hidden name and renamed when it is
// complete, so it replaces a link instead of following it. A replaced file keeps its
// owner, mode, ACL and attributes, which the device sees to. Deleting and
// archiving follow no links. The device may be hostile: memory is bounded
// whatever it sends, and no name or link in an archive leads out of the folder
// that it is unpacked in. Errors are faults with a code that pages translate.
//
// The package does not resume or verify transfers; feature/sessions/transfer does both for
// `warren cp`.
package remotefs
