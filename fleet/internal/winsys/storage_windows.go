package winsys

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/windows"
)

// Volume is a file system on a fixed disk.
type Volume struct {
	// Mount is a drive such as "C:", or a folder for a volume that has no letter.
	Mount string
	// Device has the form `\\?\Volume{GUID}\`.
	Device string
}

// SystemFile returns the path of a file in System32. It does not depend on environment variables.
func SystemFile(name string) string {
	dir, _ := windows.GetSystemDirectory() // fails only for lack of memory
	return filepath.Join(dir+`\`, name)
}

// SystemDrive returns the drive that Windows is installed on, such as "C:".
func SystemDrive() string { return strings.ToUpper(filepath.VolumeName(SystemFile(""))) }

// Volumes lists each volume once, with the system drive first. It leaves out volumes that are not
// mounted, such as the recovery partition. It does not read from any disk.
func Volumes() (all []Volume, err error) {
	var name [windows.MAX_PATH]uint16
	search, err := windows.FindFirstVolume(&name[0], uint32(len(name)))
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	defer func() { _ = windows.FindVolumeClose(search) }()

	for ; err == nil; err = windows.FindNextVolume(search, &name[0], uint32(len(name))) {
		if mount := shortestMount(&name[0]); mount != "" && windows.GetDriveType(windows.StringToUTF16Ptr(mount)) == windows.DRIVE_FIXED {
			all = append(all, Volume{strings.TrimSuffix(mount, `\`), windows.UTF16ToString(name[:])})
		}
	}
	if !errors.Is(err, windows.ERROR_NO_MORE_FILES) {
		return nil, fmt.Errorf("list volumes: %w", err)
	}

	system := SystemDrive()
	sortKey := func(v Volume) string {
		if v.Mount == system {
			return ""
		}
		return v.Mount
	}
	slices.SortFunc(all, func(a, b Volume) int { return cmp.Compare(sortKey(a), sortKey(b)) })
	return all, nil
}

// shortestMount returns the shortest of the paths at which a volume is mounted, or "" if there is
// none.
func shortestMount(volume *uint16) (mount string) {
	paths := make([]uint16, windows.MAX_PATH)
	needed := uint32(0)
	err := windows.GetVolumePathNamesForVolumeName(volume, &paths[0], uint32(len(paths)), &needed)
	if errors.Is(err, windows.ERROR_MORE_DATA) {
		paths = make([]uint16, needed+1)
		err = windows.GetVolumePathNamesForVolumeName(volume, &paths[0], uint32(len(paths)), &needed)
	}

	// Each of the paths ends with a NUL, and an empty path ends the list.
	for end := slices.Index(paths, 0); err == nil && end > 0; end = slices.Index(paths, 0) {
		if path := windows.UTF16ToString(paths); mount == "" || len(path) < len(mount) {
			mount = path
		}
		paths = paths[end+1:]
	}
	return mount
}

// Disk is a physical disk, opened with no right to read or write it.
type Disk struct {
	// Name has the form "PhysicalDrive0".
	Name   string
	Handle windows.Handle
}

// maxDisks is how many disk numbers Disks tries. The numbers have gaps where disks were removed.
const maxDisks = 64

// Disks iterates over the physical disks. Each disk is open only during its own iteration.
func Disks() iter.Seq[Disk] {
	return func(yield func(Disk) bool) {
		for n, more := 0, true; n < maxDisks && more; n++ {
			name := fmt.Sprint("PhysicalDrive", n)
			h, err := windows.CreateFile(windows.StringToUTF16Ptr(`\\.\`+name), 0, windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE, nil, windows.OPEN_EXISTING, 0, 0)
			if err == nil {
				more = yield(Disk{name, h})
				_ = windows.CloseHandle(h)
			}
		}
	}
}

// Query sends a control code and its input to the disk, and returns an answer of at most maxSize
// bytes. An answer of less than minSize bytes is an error.
func (d Disk) Query(code uint32, input []byte, minSize, maxSize int) ([]byte, error) {
	buffer := make([]byte, max(maxSize, len(input)))
	n := uint32(0)
	var in *byte
	if copy(buffer, input) > 0 {
		in = &buffer[0]
	}

	if err := windows.DeviceIoControl(d.Handle, code, in, uint32(len(input)), &buffer[0], uint32(len(buffer)), &n, nil); err != nil {
		return nil, err
	}
	if int(n) < minSize {
		return nil, windows.ERROR_NOT_SUPPORTED
	}
	return buffer[:n], nil
}
