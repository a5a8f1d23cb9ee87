package sftpserver

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"

	"warren/session/files/winfs"
)

// driveRoot is the virtual folder that lists the drives. SFTP writes C:\Users as /C:/Users.
const driveRoot = "/"

// toSFTPPath converts a Windows path to its SFTP form.
func toSFTPPath(local string) string {
	p := filepath.ToSlash(local)
	if winfs.HasDrive(p) {
		return path.Clean(driveRoot + p)
	}
	return p
}

// withoutBackslashes replaces backslashes with a character that no name may contain. A file called
// ..\..\x in a folder that a Linux machine uploads would otherwise land elsewhere.
func withoutBackslashes(p string) string { return strings.ReplaceAll(p, `\`, "|") }

// absolutePath makes an SFTP path absolute. It removes . and .. lexically, as Windows does.
func (s *server) absolutePath(p string) string {
	p = withoutBackslashes(p)
	switch {
	case winfs.HasDrive(p):
		p = driveRoot + p
	case !path.IsAbs(p):
		home, _ := filepath.Abs(s.home) // toLocalPath refuses a path without a drive
		p = toSFTPPath(home) + "/" + p
	}
	return filepath.ToSlash(filepath.Clean(p))
}

// toLocalPath converts an SFTP path to its Windows form. It fails for driveRoot, which has none.
func (s *server) toLocalPath(sftpPath string) (string, error) {
	p, err := winfs.Path(s.absolutePath(sftpPath))
	if err != nil {
		return "", err
	}
	volume := filepath.VolumeName(p)
	if volume == "" {
		return "", syscall.ENOENT
	}

	for name := range strings.FieldsFuncSeq(p[len(volume):], func(r rune) bool { return r == '/' }) {
		if err := winfs.CheckName(name); err != nil {
			return "", err
		}
	}

	if strings.HasSuffix(sftpPath, "/") || strings.HasSuffix(sftpPath, "/.") { // the path must be a folder
		if info, err := os.Stat(p); err != nil {
			p += "/"
		} else if !info.IsDir() {
			return "", syscall.ENOTDIR
		}
	}
	return filepath.FromSlash(p), nil
}

func (s *server) realPath(p string) (string, error) {
	if s.absolutePath(p) == driveRoot {
		return driveRoot, nil
	}

	p, err := s.toLocalPath(cmp.Or(p, "."))
	if err == nil {
		p, err = resolvePath(p)
	}
	return toSFTPPath(p), err
}

// virtualFolderAttributes describes driveRoot, or a drive in its listing.
func virtualFolderAttributes() attributes {
	return attributes{present: hasSize | hasMode | hasTimes, mode: modeFolder | 0o555, links: 1}
}

func (s *server) statPath(p string, follow bool) (attributes, error) {
	if s.absolutePath(p) == driveRoot {
		return virtualFolderAttributes(), nil
	}

	stat := os.Lstat
	if follow {
		stat = os.Stat
	}

	var info fs.FileInfo
	err := s.withLocalPath(p, func(p string) (err error) {
		info, err = stat(p)
		return err
	})
	if err != nil {
		return attributes{}, err
	}
	return attributesOf(info), nil
}

func (s *server) openFolder(p string) (*folder, error) {
	f := &folder{}
	if s.absolutePath(p) != driveRoot {
		return f, s.withLocalPath(p, func(p string) (err error) {
			f.file, err = os.OpenFile(p, os.O_RDONLY, 0)
			return err
		})
	}

	letters, err := windows.GetLogicalDrives()
	for i := range rune(26) {
		if letters&(1<<i) != 0 {
			f.first = append(f.first, entry{string('A'+i) + ":", virtualFolderAttributes()})
		}
	}
	return f, err
}

func (f *file) statFS() (fsStats, error) { return byPath(f.Name()).statFS() }

func (p byPath) statFS() (fsStats, error) {
	dir := string(p)
	if info, err := p.Stat(); err == nil && !info.IsDir() {
		dir = filepath.Dir(dir)
	}

	const block = 4096
	var available, total, free uint64
	err := windows.GetDiskFreeSpaceEx(windows.StringToUTF16Ptr(dir+`\`), &available, &total, &free)
	return fsStats{blockSize: block, fragmentSize: block, blocks: total / block, freeBlocks: free / block, availableBlocks: available / block, maxName: 255}, err
}
