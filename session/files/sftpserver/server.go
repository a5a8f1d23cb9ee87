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

// server is the state of one SFTP connection.
type server struct {
	home   string
	out    encoder
	totals Totals

	handles uint64 // how many handles have been issued
	files   map[string]*file
	folders map[string]*folder

	users, groups nameCache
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
	for range packets { // drain, until the reading goroutine has ended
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
		s.answerPacket(*p)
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

// answerPacket adds exactly one reply. That is a status, unless the request succeeds and writes a
// reply of its own.
func (s *server) answerPacket(packet []byte) {
	start := len(s.out.buf)
	r, err := decodeRequest(packet)
	if err == nil {
		err = s.handleRequest(r)
	}

	if err != nil || len(s.out.buf) == start {
		s.out.buf = s.out.buf[:start]
		code, message := statusOf(err)
		s.out.beginReply(replyStatus, r.id).putUint32(code).putText(message, "")
	}
	s.out.setLength(start)
}

func (s *server) handleRequest(r request) error {
	switch r.op {
	case opInit:
		s.out.beginReply(replyVersion, version)
		for _, e := range supportedExtensions() {
			s.out.putText(e.name, e.version)
		}
		return nil
	case opOpen:
		return s.withLocalPath(r.path, func(path string) error { return s.openFile(r, path) })
	case opRead, opWrite, opFstat, opFsetstat, opFstatvfs, opFsync, opCopyData:
		return s.handleFileRequest(r)
	case opOpendir:
		return s.handleOpendir(r)
	case opReaddir:
		return s.handleReaddir(r)
	case opClose:
		return s.closeHandle(string(r.handle))
	case opStat, opLstat:
		a, err := s.statPath(r.path, r.op == opStat)
		s.out.beginReply(replyAttrs, r.id).putAttributes(a)
		return err
	case opSetstat:
		return s.withLocalPath(r.path, func(path string) error { return setAttributes(byPath(path), r.attrs) })
	case opLsetstat:
		if r.attrs.has(hasSize) {
			return syscall.EINVAL
		}
		return s.withLocalPath(r.path, func(path string) error { return setLinkAttributes(path, r.attrs) })
	case opMkdir:
		return s.withLocalPath(r.path, func(path string) error { return os.Mkdir(path, r.attrs.permissionsOr(0o777)) })
	case opRmdir:
		return s.withLocalPath(r.path, syscall.Rmdir)
	case opRemove:
		return s.withLocalPath(r.path, removeFile)
	case opRename:
		return s.withLocalPaths(r, renameToNew)
	case opPosixRename:
		return s.withLocalPaths(r, renameOver)
	case opReplace:
		return s.replaceFile(r)
	case opHardlink:
		return s.withLocalPaths(r, os.Link)
	case opSymlink:
		return s.withLocalPath(r.newPath, func(path string) error { return createSymlink(r.path, path) })
	case opReadlink, opRealpath, opExpandPath, opHomeDirectory:
		name, err := s.lookUp(r)
		s.out.beginReply(replyName, r.id).putUint32(1).putText(name, name).putAttributes(attributes{})
		return err
	case opStatvfs:
		return s.withLocalPath(r.path, func(path string) error { return s.replyFSStats(r, byPath(path)) })
	case opLimits:
		s.out.beginReply(replyExtended, r.id).putUint64(maxPacket, maxData, maxData, 0) // only the system limits handles
		return nil
	case opNamesByID:
		return s.namesByID(r)
	default:
		return errUnsupported
	}
}

// withLocalPaths is withLocalPath for the two paths of r.
func (s *server) withLocalPaths(r request, do func(path, newPath string) error) error {
	newPath, err := s.toLocalPath(r.newPath)
	if err != nil {
		return err
	}
	return s.withLocalPath(r.path, func(path string) error { return do(path, newPath) })
}

// withLocalPath calls do with the local form of an SFTP path, and retries while the file is in use.
func (s *server) withLocalPath(path string, do func(path string) error) error {
	path, err := s.toLocalPath(path)
	if err != nil {
		return err
	}
	return retryWhileInUse(func() error { return do(path) })
}

// replyHandle answers r with a new handle, and returns it.
func (s *server) replyHandle(r request) string {
	s.handles++
	handle := string(binary.BigEndian.AppendUint64(nil, s.handles))
	s.out.beginReply(replyHandle, r.id).putText(handle)
	return handle
}

func (s *server) closeHandle(handle string) error {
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
