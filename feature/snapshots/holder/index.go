package holder

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// index records which mesh the backups in a Folder belong to, and their hashes.
type index struct {
	Mesh string `json:"mesh"`
	// Sums maps a backup's file name to its SHA-256 in hexadecimal.
	Sums map[string]string `json:"sums"`
}

// loadIndex reads IndexFile. It returns an empty index if the file is missing or unreadable.
func (f *Folder) loadIndex() (loaded index) {
	text, _ := os.ReadFile(f.IndexFile)
	_ = json.Unmarshal(text, &loaded)
	return loaded
}

// addToIndex records the hash of a new backup, and drops the hashes of backups that are gone.
func (f *Folder) addToIndex(file, sum string) error {
	oldSums := f.loadIndex().Sums
	next := index{Mesh: f.Trust().Mesh().String(), Sums: map[string]string{}}
	for _, name := range f.backupNames() {
		next.Sums[name] = oldSums[name]
	}
	next.Sums[file] = sum

	text, _ := json.Marshal(next) // strings always encode
	if err := os.MkdirAll(filepath.Dir(f.IndexFile), 0o700); err != nil {
		return err
	}
	return disk.Save(f.IndexFile, text)
}

// removeDamaged deletes the backups whose hash has changed since they arrived, so that a controller
// sends a new backup.
func (f *Folder) removeDamaged() {
	f.mu.Lock()
	defer f.mu.Unlock()

	sums := f.loadIndex().Sums
	for _, name := range f.backupNames() {
		path := filepath.Join(f.Dir, name)
		if sums[name] != "" && isDamaged(path, sums[name]) {
			_ = os.Remove(path) // the next check tries again
		}
	}
}

// isDamaged reports whether a file's SHA-256 differs from sum. A file that cannot be read does not
// count as damaged, since the failure may be temporary.
func isDamaged(path, sum string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()

	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return err == nil && hex.EncodeToString(hash.Sum(nil)) != sum
}
