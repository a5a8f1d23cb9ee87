package restic

import (
	"os"
	"runtime"

	"warren/internal/disk"
)

// minScratchBytes is the free space that a folder should have for restic's cache or temporary
// files.
const minScratchBytes = 256 << 20

// MemoryFolders returns the folders that are usually kept in memory, and so still work when a disk
// fails.
func MemoryFolders() []string {
	if runtime.GOOS != "linux" {
		return nil
	}
	return []string{"/dev/shm", "/run"}
}

// avoidFullDisks returns a copy of r that keeps restic from writing to a full or read-only disk. A
// backup writes to the cache, and assembles each pack of data in a temporary file. So
// avoidFullDisks drops a cache that has no room, and moves the temporary files into memory if there
// is more room there.
func (r Repository) avoidFullDisks() Repository {
	if r.Cache != "" && (os.MkdirAll(r.Cache, 0o700) != nil || writableBytes(r.Cache) < minScratchBytes) {
		r.Cache = ""
	}

	maxRoom := writableBytes(os.TempDir())
	for _, folder := range MemoryFolders() {
		if maxRoom >= minScratchBytes {
			break
		}
		if room := writableBytes(folder); room > maxRoom {
			maxRoom = room
			r.extraEnv = []string{"TMPDIR=" + folder}
		}
	}
	// If no folder has enough room, smaller packs make the temporary files smaller.
	if maxRoom < minScratchBytes {
		r.extraEnv = append(r.extraEnv, "RESTIC_PACK_SIZE=4") // restic's minimum, in MiB
	}
	return r
}

// writableBytes returns how many bytes can be written to a new file in a folder.
func writableBytes(folder string) int64 {
	probe, err := os.CreateTemp(folder, ".warren-probe-")
	if err != nil {
		return 0
	}
	defer func() {
		_ = probe.Close()
		_ = os.Remove(probe.Name())
	}()

	if _, err := probe.WriteString("probe"); err != nil { // disk.Space does not detect an exhausted quota
		return 0
	}
	free, _ := disk.Space(folder)
	return free
}
