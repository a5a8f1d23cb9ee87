package remotefs

import (
	"context"
	"io"
	"os"

	"github.com/pkg/sftp"

	"warren/node/fault"
)

const (
	// packet is the most that one SFTP request reads, window what is requested at once.
	packet = 32 << 10
	window = 64 * packet
)

// Download is a file or an archive that is ready to be sent.
type Download struct {
	Name string // safe as a file's name on any system
	Size int64
	// Archive says that it is a ZIP archive, and Size an estimate.
	Archive bool
	// Send writes it and returns how many entries an archive leaves out. After an
	// error, a file is shorter than Size and an archive has no directory.
	Send func(context.Context, io.Writer) (skipped int, err error)
}

// Download calls use with one file as it is, or with anything else as an archive.
func (f *FS) Download(ctx context.Context, paths []Path, use func(Download) error) error {
	if len(paths) == 0 {
		return fault.New(fault.Invalid, "nothing was chosen")
	}
	p := paths[0]
	if len(paths) > 1 {
		return f.downloadArchive(ctx, p.sibling("").base(), paths, use)
	}
	target, info, err := f.follow(p)
	switch {
	case err != nil:
		return explain(p, err)
	case info.IsDir():
		return f.downloadArchive(ctx, p.base(), []Path{target}, use)
	case !info.Mode().IsRegular():
		return notRegular(p)
	}
	src, err := f.openSource(p, info.Size(), make([]byte, window))
	if err != nil {
		return err
	}
	defer src.file.Close()
	return use(Download{Name: safeName(p.base()), Size: src.size, Send: func(ctx context.Context, w io.Writer) (int, error) {
		return 0, src.send(ctx, w)
	}})
}

// source is a file whose beginning has been read. That shows whether it can be
// read, and the true size of files like those in /proc.
type source struct {
	path Path
	file *sftp.File
	buf  []byte
	size int64
}

func (f *FS) openSource(p Path, size int64, buf []byte) (*source, error) {
	file, err := f.open(p, os.O_RDONLY)
	if err != nil {
		return nil, explain(p, err)
	}
	n, err := fill(file, buf, 0, size)
	if n < len(buf) {
		size = int64(n)
	} else if size < int64(n) { // it has grown, or does not tell its size
		if now, statErr := checked(file.Stat()); statErr == nil && now.Size() >= int64(n) {
			size = now.Size()
		} else {
			err = errNoSize
		}
	}
	if err != nil {
		_ = file.Close()
		return nil, explain(p, err)
	}
	return &source{path: p, file: file, buf: buf[:n], size: size}, nil
}

// send writes size bytes. A file that grows ends there; one that shrinks fails.
func (s *source) send(ctx context.Context, w io.Writer) error {
	for sent := int64(0); ctx.Err() == nil; {
		if _, err := w.Write(s.buf); err != nil {
			return err
		}
		if sent += int64(len(s.buf)); sent == s.size {
			return nil
		}
		s.buf = s.buf[:min(int64(len(s.buf)), s.size-sent)]
		n, err := fill(s.file, s.buf, sent, s.size)
		if err != nil {
			return explain(s.path, err)
		}
		if n < len(s.buf) {
			return changed(s.path)
		}
	}
	return ctx.Err()
}

// fill reads from offset until buf is full or the file ends, which is expected at size.
func fill(file *sftp.File, buf []byte, offset, size int64) (int, error) {
	filled := 0
	for filled < len(buf) {
		at := offset + int64(filled)
		want := int(min(int64(len(buf)-filled), max(size-at, packet)))
		n, err := file.ReadAt(buf[filled:filled+want], at)
		filled += n
		if err != nil && err != io.EOF { //nolint:errorlint // a lost connection wraps io.EOF
			return filled, err
		}
		// Across several packets, the client takes any short read for the end.
		if err != nil && (n == 0 || want <= packet) {
			break
		}
	}
	return filled, nil
}
