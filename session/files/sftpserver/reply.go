package sftpserver

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"syscall"

	"warren/internal/disk"
)

// The packet types of replies.
const (
	replyVersion  = 2
	replyStatus   = 101
	replyHandle   = 102
	replyData     = 103
	replyName     = 104
	replyAttrs    = 105
	replyExtended = 201
)

const (
	statusOK          = 0
	statusEOF         = 1
	statusNoSuchFile  = 2
	statusDenied      = 3
	statusFailure     = 4
	statusBadMessage  = 5
	statusUnsupported = 8
)

var errUnsupported = errors.New("the operation is not supported")

// encoder collects SFTP replies in their wire form.
type encoder struct{ buf []byte }

// beginReply starts a reply, and leaves room for its length.
func (e *encoder) beginReply(kind byte, id uint32) *encoder {
	e.buf = append(e.buf, 0, 0, 0, 0, kind)
	return e.putUint32(id)
}

// setLength fills in the four bytes at start with the length of all that follows.
func (e *encoder) setLength(start int) {
	binary.BigEndian.PutUint32(e.buf[start:], uint32(len(e.buf)-start-4))
}

func (e *encoder) putUint32(values ...uint32) *encoder {
	for _, n := range values {
		e.buf = binary.BigEndian.AppendUint32(e.buf, n)
	}
	return e
}

func (e *encoder) putUint64(values ...uint64) *encoder {
	for _, n := range values {
		e.buf = binary.BigEndian.AppendUint64(e.buf, n)
	}
	return e
}

func (e *encoder) putText(values ...string) *encoder {
	for _, s := range values {
		e.buf = append(binary.BigEndian.AppendUint32(e.buf, uint32(len(s))), s...)
	}
	return e
}

// statusOf returns the status code that OpenSSH uses for err. SFTP version 3 has no code for a full
// disk and many other errors, so the message carries the reason.
func statusOf(err error) (code uint32, message string) {
	if err == nil {
		return statusOK, "Success"
	}

	if errors.Is(err, disk.ErrPartlyWritten) {
		return statusFailure, disk.ErrPartlyWritten.Error()
	}

	err = portableError(err)
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno // without the path, which the client knows
	}

	switch {
	case errors.Is(err, io.EOF):
		return statusEOF, "End of file"
	case errors.Is(err, fs.ErrNotExist):
		return statusNoSuchFile, "No such file"
	case errors.Is(err, fs.ErrPermission):
		return statusDenied, "Permission denied"
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ELOOP), errors.Is(err, syscall.EBADF), errors.Is(err, errNoUser):
		return statusNoSuchFile, err.Error()
	case errors.Is(err, syscall.EINVAL), errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, errMalformed):
		return statusBadMessage, err.Error()
	case errors.Is(err, syscall.ENOSYS), errors.Is(err, errUnsupported):
		return statusUnsupported, err.Error()
	}
	return statusFailure, err.Error()
}
