package remotefs

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"sync/atomic"

	"warren/session/files/sftpserver"
)

// From draft-ietf-secsh-filexfer-02, sections 3 and 5.
const (
	packetOpen      = 3
	packetName      = 104
	packetExtended  = 200
	attrPermissions = 4
)

// sftpConn is the connection below the SFTP client. It inspects packets to add what the client
// has no option for. It limits a folder's listing, which the client would collect in memory for as
// long as the server sends. It sets the mode of a new file. And it sends warren's own request to
// replace a file.
type sftpConn struct {
	io.WriteCloser
	in      *bufio.Reader
	listing atomic.Pointer[listing]
	// canReplace says that the device has sftpserver.ReplaceExtension.
	canReplace atomic.Bool

	unread, unwritten int64 // bytes left of the current packets
}

// listing measures the folder listing that is being received. stop aborts it.
type listing struct {
	entries, bytes int64
	stop           func()
}

// Read implements io.Reader.
func (c *sftpConn) Read(p []byte) (int, error) {
	if c.unread == 0 {
		if err := c.nextPacket(); err != nil {
			return 0, err
		}
	}

	n, err := c.in.Read(p[:min(int64(len(p)), c.unread)])
	c.unread -= int64(n)
	return n, err
}

// nextPacket peeks at the next packet's header, and counts the packet towards the current listing.
func (c *sftpConn) nextPacket() error {
	head, err := c.in.Peek(5) // length, type
	if err != nil {
		return err
	}
	c.unread = 4 + int64(binary.BigEndian.Uint32(head))

	l := c.listing.Load()
	if l == nil || head[4] != packetName {
		return nil
	}
	if head, err = c.in.Peek(13); err != nil { // and request ID, count
		return err
	}

	l.entries += max(1, int64(binary.BigEndian.Uint32(head[9:])))
	l.bytes += c.unread
	if l.entries > maxEntries+2 || l.bytes > maxListedBytes { // "." and ".." may be among them
		l.stop()
	}
	return nil
}

// Write implements io.Writer.
func (c *sftpConn) Write(p []byte) (int, error) {
	out := p
	if c.unwritten == 0 { // the client begins each packet with its whole header
		c.unwritten = 4 + int64(binary.BigEndian.Uint32(p))
		out = c.rewriteRequest(p)
	}

	c.unwritten -= int64(len(p))
	if _, err := c.WriteCloser.Write(out); err != nil {
		c.unwritten = 0
		return 0, err
	}
	return len(p), nil
}

// rewriteRequest changes two requests. A file whose name ends in sftpserver.PrivateSuffix is created
// with mode 0600: a later chmod would not shut out a process that has already opened the file. And
// posix-rename, which only uploads use, becomes sftpserver.ReplaceExtension.
func (c *sftpConn) rewriteRequest(p []byte) (out []byte) {
	const headerSize = 9 // length, type, request ID
	withLength := func(s string) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(s))), s...) }

	switch {
	case p[4] == packetOpen && bytes.HasSuffix(p[:len(p)-8], []byte(sftpserver.PrivateSuffix)):
		// An open request ends with the path, its flags, and the flags of its attributes.
		out = binary.BigEndian.AppendUint32(slices.Clone(p[:len(p)-4]), attrPermissions)
		out = binary.BigEndian.AppendUint32(out, 0o600)
	case p[4] == packetExtended && c.canReplace.Load():
		paths, isRename := bytes.CutPrefix(p[headerSize:], withLength("posix-rename@openssh.com"))
		if !isRename {
			return p
		}
		out = slices.Concat(p[:headerSize], withLength(sftpserver.ReplaceExtension), paths)
	default:
		return p
	}

	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	return out
}
