package restic

import (
	"os"
	"runtime"

	"warren/internal/disk"
)

// ampleRoom is the free space, in bytes, that restic's cache or its temporary files should find.
const ampleRoom = 256 << 20

// MemoryFolders returns the folders that are usually kept in memory, and so outlast a failing disk.
func MemoryFolders() []string {
	if runtime.GOOS != "linux" {
		return nil
	}
	return []string{"/dev/shm", "/run"}
}

// avoidFullDisks returns a repository whose restic needs no disk that is full or read-only. A backup
// writes to the cache, and puts each pack together in a temporary file.
func (r Repository) avoidFullDisks() Repository {
	if r.Cache != "" && (os.MkdirAll(r.Cache, 0o700) != nil || roomIn(r.Cache) < ampleRoom) {
		r.Cache = ""
	}

	mostRoom := roomIn(os.TempDir())
	for _, folder := range MemoryFolders() {
		if mostRoom >= ampleRoom {
			break
		}
		if room := roomIn(folder); room > mostRoom {
			mostRoom = room
			r.variables = []string{"TMPDIR=" + folder}
		}
	}
	if mostRoom < ampleRoom {
		r.variables = append(r.variables, "RESTIC_PACK_SIZE=4") // the least, in MiB
	}
	return r
}

// roomIn returns how many bytes can be written to a new file in a folder.
func roomIn(folder string) int64 {
	probe, err := os.CreateTemp(folder, ".warren-probe-")
	if err != nil {
		return 0
	}
	defer func() {
		_ = probe.Close()
		_ = os.Remove(probe.Name())
	}()

	if _, err := probe.WriteString("probe"); err != nil { // Space knows nothing of quotas
		return 0
	}
	free, _ := disk.Space(folder)
	return free
}
