package sftpserver

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"
	"syscall"

	"warren/internal/disk"
	"warren/session/files/acl"
)

// The flags of an open request.
const (
	openRead = 1 << iota
	openWrite
	openAppend
	openCreate
	openTruncate
	openExclusive
)

var (
	errNotRegular = errors.New("not a regular file")
	errHandle     = errors.New("the handle is not open, or not of that kind")
	errSameFile   = errors.New("the source and the target are the same file")
)

// file is an open regular file.
type file struct {
	*os.File
	info      fs.FileInfo // when it was opened
	appending bool
}

func (s *server) openFile(r request, path string) error {
	// Merely opening a device can have an effect, so check the type first.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return errNotRegular
	}

	flags := systemFlags(r.flags)
	opened, err := os.OpenFile(path, flags, r.attrs.permissionsOr(0o666))
	if err != nil {
		return err
	}

	info, err := opened.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errNotRegular
	}
	if err != nil {
		opened.Close()
		return err
	}

	if flags&os.O_EXCL != 0 && strings.HasSuffix(path, PrivateSuffix) {
		disk.MakePrivate(opened)
	}

	s.totals.Files++
	s.files[s.replyHandle(r)] = &file{opened, info, flags&os.O_APPEND != 0}
	return nil
}

func systemFlags(requested uint32) int {
	flags := noBlock
	switch requested & (openRead | openWrite) {
	case openRead | openWrite:
		flags |= os.O_RDWR
	case openWrite:
		flags |= os.O_WRONLY
	default:
		requested &^= openAppend // with it, Windows would allow writing
	}

	for bit, flag := range map[uint32]int{openAppend: os.O_APPEND, openCreate: os.O_CREATE, openTruncate: os.O_TRUNC, openExclusive: os.O_EXCL} {
		if requested&bit != 0 {
			flags |= flag
		}
	}
	return flags
}

// handleFileRequest performs a request that names an open file.
func (s *server) handleFileRequest(r request) error {
	f := s.files[string(r.handle)]
	switch {
	case f == nil && r.op == opFsync: // OpenSSH has another status for this one
		return syscall.EBADF
	case f == nil:
		return errHandle
	}

	switch r.op {
	case opRead:
		return s.readFile(r, f)
	case opWrite:
		return s.writeFile(f, r.data, r.offset)
	case opFstat:
		a, err := statFile(f.File)
		if acl.Present(f.File) {
			a.present |= hasACL
		}
		s.out.beginReply(replyAttrs, r.id).putAttributes(a)
		return err
	case opFsetstat:
		return setAttributes(f, r.attrs)
	case opFstatvfs:
		return s.replyFSStats(r, f)
	case opFsync:
		return f.Sync()
	default: // opCopyData
		return s.copyData(r, f)
	}
}

// readFile fills the reply straight from the file.
func (s *server) readFile(r request, f *file) error {
	out := s.out.beginReply(replyData, r.id).putUint32(0)
	length := int(min(r.length, maxData))
	start := len(out.buf)
	out.buf = slices.Grow(out.buf, length)

	n, err := f.readAt(out.buf[start:start+length], r.offset)
	out.buf = out.buf[:start+n]
	out.setLength(start - 4)
	s.totals.Bytes += int64(n)
	return err
}

// readAt returns an error only if it read nothing. Otherwise the next read meets the error again.
func (f *file) readAt(p []byte, offset uint64) (int, error) {
	if offset > math.MaxInt64 {
		return 0, syscall.EINVAL
	}
	n, err := f.ReadAt(p, int64(offset))
	if n > 0 {
		return n, nil
	}
	return 0, err
}

func (s *server) writeFile(f *file, p []byte, offset uint64) (err error) {
	var n int
	switch {
	case f.appending:
		_, _ = f.Seek(0, io.SeekEnd) // Windows does not append by itself to a file that was truncated on opening
		n, err = f.Write(p)
	case offset > math.MaxInt64:
		err = syscall.EINVAL
	default:
		n, err = f.WriteAt(p, int64(offset))
	}

	s.totals.Bytes += int64(n)
	return err
}

// copyData follows draft-ietf-secsh-filexfer-extensions-00, section 7: a length of 0
// means up to the end.
func (s *server) copyData(r request, from *file) error {
	into := s.files[string(r.targetHandle)]
	if into == nil {
		return errHandle
	}
	if os.SameFile(from.info, into.info) {
		return errSameFile
	}

	buffer := make([]byte, maxPacket)
	for done := uint64(0); r.length == 0 || done < r.length; {
		if r.length > 0 {
			buffer = buffer[:min(maxPacket, r.length-done)]
		}

		n, err := from.readAt(buffer, r.offset+done)
		if errors.Is(err, io.EOF) && r.length == 0 {
			break
		}
		if err == nil {
			err = s.writeFile(into, buffer[:n], r.targetOffset+done)
		}
		if err != nil {
			return err
		}
		done += uint64(n)
	}
	return nil
}

// fsStats describes a file system, in the order of the reply to statvfs.
type fsStats struct {
	blockSize, fragmentSize             uint64
	blocks, freeBlocks, availableBlocks uint64
	files, freeFiles, availableFiles    uint64
	id, flags, maxName                  uint64
}

func (s *server) replyFSStats(r request, target interface{ statFS() (fsStats, error) }) error {
	v, err := target.statFS()
	if err != nil {
		return err
	}
	s.out.beginReply(replyExtended, r.id).putUint64(v.blockSize, v.fragmentSize, v.blocks, v.freeBlocks, v.availableBlocks,
		v.files, v.freeFiles, v.availableFiles, v.id, v.flags, v.maxName)
	return nil
}
