package sftpserver

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"syscall"

	"warren/session/files/winfs"
)

const (
	version = 3
	// maxPacket and maxData are OpenSSH's limits, in bytes.
	maxPacket = 256 << 10
	maxData   = maxPacket - 1024
	// readAhead is how many requests may wait. A client can thus go on sending while
	// it reads no replies, and the connection keeps moving while the disk is busy.
	readAhead = 256
	// flushSize is how many bytes of replies are collected while more requests wait.
	flushSize = 128 << 10
)

// Totals counts the files that were opened, and the bytes read and written.
type Totals struct{ Files, Bytes int64 }

type server struct {
	home   string
	out    encoder
	totals Totals

	handles uint64 // how many were given out
	files   map[string]*file
	folders map[string]*folder

	users, groups names
}

// Serve answers requests until conn ends, and closes it. Relative paths start at
// home, which may be ".".
func Serve(conn io.ReadWriteCloser, home string) (Totals, error) {
	winfs.DisguisePlaceholders()
	s := &server{home: home, files: map[string]*file{}, folders: map[string]*folder{}, users: userNames(), groups: groupNames()}
	defer s.closeAll()
	packets := make(chan *[]byte, readAhead)
	buffers := &sync.Pool{New: func() any { return new([]byte) }}
	var readErr error
	go func() { // waited for below
		defer close(packets)
		readErr = readPackets(conn, packets, buffers)
	}()
	err := s.answerAll(conn, packets, buffers)
	conn.Close()
	for range packets {
	}
	if err == nil && !errors.Is(readErr, io.EOF) && !errors.Is(readErr, io.ErrUnexpectedEOF) {
		err = readErr
	}
	return s.totals, err
}

func readPackets(conn io.Reader, packets chan<- *[]byte, buffers *sync.Pool) error {
	in := bufio.NewReaderSize(conn, 64<<10)
	var length [4]byte
	for {
		if _, err := io.ReadFull(in, length[:]); err != nil {
			return err
		}
		n := binary.BigEndian.Uint32(length[:])
		if n < 5 || n > maxPacket {
			return fmt.Errorf("an SFTP packet has %d bytes; it must have between 5 and %d", n, maxPacket)
		}
		p := buffers.Get().(*[]byte)
		*p = slices.Grow((*p)[:0], int(n))[:n]
		if _, err := io.ReadFull(in, *p); err != nil {
			return err
		}
		packets <- p
	}
}

func (s *server) answerAll(conn io.Writer, packets <-chan *[]byte, buffers *sync.Pool) error {
	for p := range packets {
		s.answer(*p)
		buffers.Put(p)
		if len(packets) == 0 || len(s.out.buf) >= flushSize {
			if _, err := conn.Write(s.out.buf); err != nil {
				return err
			}
			s.out.buf = s.out.buf[:0]
		}
	}
	return nil
}

// answer adds exactly one reply: a status, unless the request succeeds with another.
func (s *server) answer(packet []byte) {
	start := len(s.out.buf)
	r, err := decode(packet)
	if err == nil {
		err = s.perform(r)
	}
	if err != nil || len(s.out.buf) == start {
		s.out.buf = s.out.buf[:start]
		code, message := statusOf(err)
		s.out.begin(replyStatus, r.id).uint32(code).text(message, "")
	}
	s.out.setLength(start)
}

func (s *server) perform(r request) error {
	switch r.op {
	case opInit:
		s.out.begin(replyVersion, version)
		for _, e := range extensions() {
			s.out.text(e.name, e.version)
		}
		return nil
	case opOpen:
		return s.at(r.path, func(path string) error { return s.open(r, path) })
	case opRead, opWrite, opFstat, opFsetstat, opFstatvfs, opFsync, opCopyData:
		return s.onFile(r)
	case opOpendir:
		return s.opendir(r)
	case opReaddir:
		return s.readdir(r)
	case opClose:
		return s.close(string(r.handle))
	case opStat, opLstat:
		a, err := s.stat(r.path, r.op == opStat)
		s.out.begin(replyAttrs, r.id).attributes(a)
		return err
	case opSetstat:
		return s.at(r.path, func(path string) error { return setstat(byPath(path), r.attrs) })
	case opLsetstat:
		if r.attrs.has(hasSize) {
			return syscall.EINVAL
		}
		return s.at(r.path, func(path string) error { return lsetstat(path, r.attrs) })
	case opMkdir:
		return s.at(r.path, func(path string) error { return os.Mkdir(path, r.attrs.permissions(0o777)) })
	case opRmdir:
		return s.at(r.path, syscall.Rmdir)
	case opRemove:
		return s.at(r.path, unlink)
	case opRename:
		return s.between(r, renameToNew)
	case opPosixRename:
		return s.between(r, rename)
	case opHardlink:
		return s.between(r, os.Link)
	case opSymlink:
		return s.at(r.newPath, func(path string) error { return symlink(r.path, path) })
	case opReadlink, opRealpath, opExpandPath, opHomeDirectory:
		name, err := s.lookUp(r)
		s.out.begin(replyName, r.id).uint32(1).text(name, name).attributes(attributes{})
		return err
	case opStatvfs:
		return s.at(r.path, func(path string) error { return s.replySpace(r, byPath(path)) })
	case opLimits:
		s.out.begin(replyExtended, r.id).uint64(maxPacket, maxData, maxData, 0) // only the system limits handles
		return nil
	case opNamesByID:
		return s.namesByID(r)
	default:
		return errUnsupported
	}
}

// between is at for the two paths of r.
func (s *server) between(r request, do func(path, newPath string) error) error {
	newPath, err := s.local(r.newPath)
	if err != nil {
		return err
	}
	return s.at(r.path, func(path string) error { return do(path, newPath) })
}

// at calls do with the system's form of a path.
func (s *server) at(path string, do func(path string) error) error {
	path, err := s.local(path)
	if err != nil {
		return err
	}
	return patiently(func() error { return do(path) })
}

// replyHandle answers r with a handle that was never given out before.
func (s *server) replyHandle(r request) string {
	s.handles++
	handle := string(binary.BigEndian.AppendUint64(nil, s.handles))
	s.out.begin(replyHandle, r.id).text(handle)
	return handle
}

func (s *server) close(handle string) error {
	if f := s.files[handle]; f != nil {
		delete(s.files, handle)
		return f.Close()
	}
	if f := s.folders[handle]; f != nil {
		delete(s.folders, handle)
		return f.close()
	}
	return syscall.EBADF
}

func (s *server) closeAll() {
	for _, f := range s.files {
		f.Close()
	}
	for _, f := range s.folders {
		_ = f.close() // it was only read
	}
}
