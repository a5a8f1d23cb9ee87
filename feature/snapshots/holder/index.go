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

// index says which mesh the files of a Folder are of, and has their SHA-256 sums by their names.
type index struct {
	Mesh string            `json:"mesh"`
	Sums map[string]string `json:"sums"`
}

// loadIndex returns an empty index if there is none that can be read.
func (f *Folder) loadIndex() (loaded index) {
	text, _ := os.ReadFile(f.IndexFile)
	_ = json.Unmarshal(text, &loaded)
	return loaded
}

func (f *Folder) addToIndex(file, sum string) error {
	known := f.loadIndex().Sums
	next := index{Mesh: f.Trust().Mesh().String(), Sums: map[string]string{}}
	for _, name := range f.files() {
		next.Sums[name] = known[name]
	}
	next.Sums[file] = sum

	text, _ := json.Marshal(next) // strings always encode
	if err := os.MkdirAll(filepath.Dir(f.IndexFile), 0o700); err != nil {
		return err
	}
	return disk.Save(f.IndexFile, text)
}

// removeDamaged deletes the files that are not as they arrived, so that a controller sends another.
func (f *Folder) removeDamaged() {
	f.pruning.Lock()
	defer f.pruning.Unlock()
	sums := f.loadIndex().Sums
	for _, name := range f.files() {
		path := filepath.Join(f.Dir, name)
		if sums[name] != "" && isDamaged(path, sums[name]) {
			_ = os.Remove(path) // the next check tries again
		}
	}
}

// isDamaged is false for a file that cannot be read, which may be a passing failure.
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
