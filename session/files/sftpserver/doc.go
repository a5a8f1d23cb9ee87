// Package sftpserver serves the files of the calling process over SFTP version 3
// (draft-ietf-secsh-filexfer-02), with the extensions of OpenSSH's file PROTOCOL.
//
//	conn --> read ahead --> decode --> one request at a time --> batch replies --> conn
//
// Up to 256 requests are read ahead, so a client that reads its replies late does not
// block.
//
// Requests take effect, and are answered, in the order sent. A handle refers to the open file, and
// is never reused. A path reaches the kernel as it was written. A malformed request changes
// nothing. The kernel checks every access, so the caller must run as the user whose rights apply.
//
// It answers as OpenSSH's sftp-server does, with these exceptions:
//   - It opens regular files only, and never gives a file a setuid or setgid bit.
//   - realpath and expand-path refuse a slash after a file, as the kernel does.
//     realpath accepts one after a missing name, for `scp -r dir host:new/`.
//   - A listing names an entry that cannot be examined, without attributes.
//   - copy-data reports a source that is too short, and refuses two names of one file.
//   - It offers ReplaceExtension and ACLAttribute, for the console.
//   - A failure's message has the system's reason.
//
// On Windows, paths have the same form as with its own sshd: C:\Users is /C:/Users, and / lists the
// drives. A junction appears as a link. A backslash is not a separator.
package sftpserver
