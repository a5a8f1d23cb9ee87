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
	// Mount is "C:", or a folder for a volume that has no letter.
	Mount string
	// Device is `\\?\Volume{GUID}\`.
	Device string
}

// SystemFile is the path of a file in System32, whatever the environment says.
func SystemFile(name string) string {
	dir, _ := windows.GetSystemDirectory() // fails only for lack of memory
	return filepath.Join(dir+`\`, name)
}

// SystemDrive is the letter of the volume that Windows is on: "C:".
func SystemDrive() string { return strings.ToUpper(filepath.VolumeName(SystemFile(""))) }

// Volumes lists each once, the system's first. Those that are mounted nowhere, such as
// the recovery partition, are left out. It reads no disk.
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
	key := func(v Volume) string {
		if v.Mount == system {
			return ""
		}
		return v.Mount
	}
	slices.SortFunc(all, func(a, b Volume) int { return cmp.Compare(key(a), key(b)) })
	return all, nil
}

func shortestMount(volume *uint16) (mount string) {
	paths := make([]uint16, windows.MAX_PATH)
	needed := uint32(0)
	err := windows.GetVolumePathNamesForVolumeName(volume, &paths[0], uint32(len(paths)), &needed)
	if errors.Is(err, windows.ERROR_MORE_DATA) {
		paths = make([]uint16, needed+1)
		err = windows.GetVolumePathNamesForVolumeName(volume, &paths[0], uint32(len(paths)), &needed)
	}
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
	// Name is "PhysicalDrive0".
	Name   string
	Handle windows.Handle
}

// maxDisks bounds the numbers that are tried. They have gaps where disks were removed.
const maxDisks = 64

// Disks opens each for one turn of the loop.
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

// Ask sends a control code, and gives an answer of at most size bytes. An answer of
// less than least bytes is an error.
func (d Disk) Ask(code uint32, question []byte, least, size int) ([]byte, error) {
	buffer := make([]byte, max(size, len(question)))
	n := uint32(0)
	var in *byte
	if copy(buffer, question) > 0 {
		in = &buffer[0]
	}
	if err := windows.DeviceIoControl(d.Handle, code, in, uint32(len(question)), &buffer[0], uint32(len(buffer)), &n, nil); err != nil {
		return nil, err
	}
	if int(n) < least {
		return nil, windows.ERROR_NOT_SUPPORTED
	}
	return buffer[:n], nil
}
