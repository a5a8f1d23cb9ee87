package remotefs

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"sync/atomic"
)

// From draft-ietf-secsh-filexfer-02, sections 3 and 5.
const (
	packetOpen      = 3
	packetName      = 104
	attrPermissions = 4
)

// wire is the connection below the SFTP client. It adds two things that the
// client has no option for: a bound on a listing, which the client collects in
// memory for as long as the server sends, and a mode for a new file.
type wire struct {
	io.WriteCloser
	in      *bufio.Reader
	listing atomic.Pointer[listing]

	unread, unwritten int64 // bytes left of the current packets
}

// listing counts what a folder's listing has cost so far.
type listing struct {
	entries, bytes int64
	stop           func()
}

// Read implements io.Reader.
func (w *wire) Read(p []byte) (int, error) {
	if w.unread == 0 {
		if err := w.nextPacket(); err != nil {
			return 0, err
		}
	}
	n, err := w.in.Read(p[:min(int64(len(p)), w.unread)])
	w.unread -= int64(n)
	return n, err
}

func (w *wire) nextPacket() error {
	head, err := w.in.Peek(5) // length, type
	if err != nil {
		return err
	}
	w.unread = 4 + int64(binary.BigEndian.Uint32(head))
	l := w.listing.Load()
	if l == nil || head[4] != packetName {
		return nil
	}
	if head, err = w.in.Peek(13); err != nil { // and request ID, count
		return err
	}
	l.entries += max(1, int64(binary.BigEndian.Uint32(head[9:])))
	l.bytes += w.unread
	if l.entries > maxEntries+2 || l.bytes > maxListed { // "." and ".." may be among them
		l.stop()
	}
	return nil
}

// Write implements io.Writer. A file whose name ends in privateSuffix is created
// with mode 0600: a later chmod would not shut out whoever has opened it by then.
func (w *wire) Write(p []byte) (int, error) {
	out := p
	if w.unwritten == 0 { // the client begins each packet with its whole header
		w.unwritten = 4 + int64(binary.BigEndian.Uint32(p))
		// An open request ends with the path, its flags, and the flags of its attributes.
		if p[4] == packetOpen && bytes.HasSuffix(p[:len(p)-8], []byte(privateSuffix)) {
			out = binary.BigEndian.AppendUint32(slices.Clone(p[:len(p)-4]), attrPermissions)
			out = binary.BigEndian.AppendUint32(out, 0o600)
			binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		}
	}
	w.unwritten -= int64(len(p))
	if _, err := w.WriteCloser.Write(out); err != nil {
		w.unwritten = 0
		return 0, err
	}
	return len(p), nil
}
