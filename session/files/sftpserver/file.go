package sftpserver

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"syscall"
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

func (s *server) open(r request, path string) error {
	// Merely opening a device can have an effect, so look first.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return errNotRegular
	}
	flags := systemFlags(r.flags)
	opened, err := os.OpenFile(path, flags, r.attrs.permissions(0o666))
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
	s.totals.Files++
	s.files[s.replyHandle(r)] = &file{opened, info, flags&os.O_APPEND != 0}
	return nil
}

func systemFlags(asked uint32) int {
	flags := noBlock
	switch asked & (openRead | openWrite) {
	case openRead | openWrite:
		flags |= os.O_RDWR
	case openWrite:
		flags |= os.O_WRONLY
	default:
		asked &^= openAppend // with it, Windows would allow writing
	}
	for bit, flag := range map[uint32]int{openAppend: os.O_APPEND, openCreate: os.O_CREATE, openTruncate: os.O_TRUNC, openExclusive: os.O_EXCL} {
		if asked&bit != 0 {
			flags |= flag
		}
	}
	return flags
}

// onFile performs a request that names an open file.
func (s *server) onFile(r request) error {
	f := s.files[string(r.handle)]
	switch {
	case f == nil && r.op == opFsync: // OpenSSH has another status for this one
		return syscall.EBADF
	case f == nil:
		return errHandle
	}
	switch r.op {
	case opRead:
		return s.read(r, f)
	case opWrite:
		return s.write(f, r.data, r.offset)
	case opFstat:
		a, err := fstat(f.File)
		s.out.begin(replyAttrs, r.id).attributes(a)
		return err
	case opFsetstat:
		return setstat(f, r.attrs)
	case opFstatvfs:
		return s.replySpace(r, f)
	case opFsync:
		return f.Sync()
	default:
		return s.copyData(r, f)
	}
}

// read fills the reply straight from the file.
func (s *server) read(r request, f *file) error {
	out := s.out.begin(replyData, r.id).uint32(0)
	length := int(min(r.length, maxData))
	start := len(out.buf)
	out.buf = slices.Grow(out.buf, length)
	n, err := f.readAt(out.buf[start:start+length], r.offset)
	out.buf = out.buf[:start+n]
	out.setLength(start - 4)
	s.totals.Bytes += int64(n)
	return err
}

// readAt gives an error only if it has no data; the next read will meet it again.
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

func (s *server) write(f *file, p []byte, offset uint64) (err error) {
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
	into := s.files[string(r.into)]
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
			err = s.write(into, buffer[:n], r.intoAt+done)
		}
		if err != nil {
			return err
		}
		done += uint64(n)
	}
	return nil
}

// space describes a file system, in the order of the reply to statvfs.
type space struct {
	blockSize, fragmentSize             uint64
	blocks, freeBlocks, availableBlocks uint64
	files, freeFiles, availableFiles    uint64
	id, flags, maxName                  uint64
}

func (s *server) replySpace(r request, of interface{ space() (space, error) }) error {
	v, err := of.space()
	if err != nil {
		return err
	}
	s.out.begin(replyExtended, r.id).uint64(v.blockSize, v.fragmentSize, v.blocks, v.freeBlocks, v.availableBlocks,
		v.files, v.freeFiles, v.availableFiles, v.id, v.flags, v.maxName)
	return nil
}
