//go:build linux || darwin

package sftpserver

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/pkg/sftp"
)

// maxRead keeps a reply within the 256 KiB that OpenSSH's clients accept.
const maxRead = 255 << 10

// Totals counts the files that were opened, and the bytes read and written.
type Totals struct{ Files, Bytes int64 }

type server struct {
	home          string
	files, bytes  atomic.Int64
	users, groups sync.Map // names by number
	writing       sync.Map // each *file that is open for writing, by path
}

// Serve answers requests until conn ends. Relative paths start at home.
func Serve(conn io.ReadWriteCloser, home string) (Totals, error) {
	s := &server{home: home}
	handlers := sftp.Handlers{FileGet: s, FilePut: s, FileCmd: s, FileList: s}
	err := sftp.NewRequestServer(conn, handlers, sftp.WithStartDirectory(home), sftp.WithRSMaxTxPacket(maxRead)).Serve()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return Totals{s.files.Load(), s.bytes.Load()}, err
}

// Filecmd implements sftp.FileCmder. It returns bare errnos where package os
// would return a LinkError, which has no SFTP status code.
func (s *server) Filecmd(r *sftp.Request) error {
	switch r.Method {
	case "Setstat":
		return s.setstat(r)
	case "Rename":
		if _, err := os.Lstat(r.Target); err == nil {
			return syscall.EEXIST
		}
		return s.PosixRename(r)
	case "Mkdir":
		return os.Mkdir(r.Filepath, fs.ModePerm)
	case "Rmdir":
		return syscall.Rmdir(r.Filepath)
	case "Remove":
		s.writing.Delete(r.Filepath)
		return syscall.Unlink(r.Filepath)
	case "Link":
		return syscall.Link(r.Filepath, r.Target)
	case "Symlink":
		return syscall.Symlink(r.Filepath, r.Target)
	}
	return sftp.ErrSSHFxOpUnsupported
}

// PosixRename implements sftp.PosixRenameFileCmder.
func (s *server) PosixRename(r *sftp.Request) error {
	s.writing.Delete(r.Filepath)
	s.writing.Delete(r.Target)
	return syscall.Rename(r.Filepath, r.Target)
}

// StatVFS implements sftp.StatVFSFileCmder.
func (*server) StatVFS(r *sftp.Request) (*sftp.StatVFS, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(r.Filepath, &st); err != nil {
		return nil, err
	}
	const readOnly = 1 // the same bit in SFTP, Linux and macOS
	return &sftp.StatVFS{
		Bsize: uint64(st.Bsize), Frsize: uint64(st.Bsize), Blocks: st.Blocks, Bfree: st.Bfree, Bavail: st.Bavail,
		Files: st.Files, Ffree: st.Ffree, Favail: st.Ffree, Flag: uint64(st.Flags & readOnly), Namemax: 255,
	}, nil
}
