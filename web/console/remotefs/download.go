package remotefs

import (
	"context"
	"io"
	"os"

	"github.com/pkg/sftp"

	"warren/node/fault"
)

const (
	// packetSize is the most bytes that one SFTP request reads, and windowSize how many bytes are
	// requested at once.
	packetSize = 32 << 10
	windowSize = 64 * packetSize
)

// Download is a file or an archive that is ready to be sent.
type Download struct {
	Name string // safe as a file's name on any system
	Size int64
	// Archive is set for a ZIP archive. Size is then an estimate.
	Archive bool
	// Send writes the content. After an error, a file is shorter than Size and an archive has no
	// central directory.
	Send func(context.Context, io.Writer) (Deviations, error)
}

// Deviations counts the entries that an archive lacks, and those that have another name in it.
type Deviations struct {
	Skipped int `json:"skipped"`
	Renamed int `json:"renamed"`
}

// Download prepares paths for download and calls use with the result. A single file is sent as it
// is; a folder or several paths are sent as an archive.
func (f *FS) Download(ctx context.Context, paths []Path, use func(Download) error) error {
	if len(paths) == 0 {
		return fault.New(fault.Invalid, "nothing was chosen")
	}

	p := paths[0]
	if len(paths) > 1 {
		parentName := p.sibling("").base()
		return f.downloadArchive(ctx, parentName, paths, use)
	}

	target, info, err := f.followLinks(p)
	switch {
	case err != nil:
		return toFault(p, err)
	case info.IsDir():
		return f.downloadArchive(ctx, p.base(), []Path{target}, use)
	case !info.Mode().IsRegular():
		return notRegularError(p)
	}

	src, err := f.openSource(p, info.Size(), make([]byte, windowSize))
	if err != nil {
		return err
	}
	defer src.file.Close()

	return use(Download{Name: safeName(p.base()), Size: src.size, Send: func(ctx context.Context, w io.Writer) (Deviations, error) {
		return Deviations{}, src.copyTo(ctx, w)
	}})
}

// source is an open file whose beginning has been read into buf. That first read shows whether the
// file is readable, and the true size of files such as those in /proc.
type source struct {
	path Path
	file *sftp.File
	buf  []byte
	size int64
}

func (f *FS) openSource(p Path, size int64, buf []byte) (*source, error) {
	file, err := f.open(p, os.O_RDONLY)
	if err != nil {
		return nil, toFault(p, err)
	}

	n, err := fillBuffer(file, buf, 0, size)
	if n < len(buf) {
		size = int64(n)
	} else if size < int64(n) { // the file has grown, or does not report its size
		if current, statErr := requireAttributes(file.Stat()); statErr == nil && current.Size() >= int64(n) {
			size = current.Size()
		} else {
			err = errNoSize
		}
	}
	if err != nil {
		_ = file.Close()
		return nil, toFault(p, err)
	}

	return &source{path: p, file: file, buf: buf[:n], size: size}, nil
}

// copyTo writes s.size bytes to w. It stops there if the file grows, and fails if the file shrinks.
func (s *source) copyTo(ctx context.Context, w io.Writer) error {
	for sent := int64(0); ctx.Err() == nil; {
		if _, err := w.Write(s.buf); err != nil {
			return err
		}
		sent += int64(len(s.buf))
		if sent == s.size {
			return nil
		}

		s.buf = s.buf[:min(int64(len(s.buf)), s.size-sent)]
		n, err := fillBuffer(s.file, s.buf, sent, s.size)
		if err != nil {
			return toFault(s.path, err)
		}
		if n < len(s.buf) {
			return changedError(s.path)
		}
	}
	return ctx.Err()
}

// fillBuffer reads from offset until buf is full or the file ends. size is the file's expected
// size.
func fillBuffer(file *sftp.File, buf []byte, offset, size int64) (int, error) {
	filled := 0
	for filled < len(buf) {
		at := offset + int64(filled)
		want := int(min(int64(len(buf)-filled), max(size-at, packetSize)))
		n, err := file.ReadAt(buf[filled:filled+want], at)
		filled += n
		if err != nil && err != io.EOF { //nolint:errorlint // a lost connection wraps io.EOF
			return filled, err
		}

		// In a read of several packets, the SFTP client reports any short read as io.EOF, so the
		// loop goes on in that case.
		if err != nil && (n == 0 || want <= packetSize) {
			break
		}
	}
	return filled, nil
}
