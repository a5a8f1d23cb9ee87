//go:build !linux && !darwin

package filecopy

import (
	"io/fs"
	"os"
	"time"
)

// Holes, owners, locks and the times of links are not handled on this system.

const (
	noFollow = 0
	noBlock  = 0
)

func isSparse(fs.FileInfo) bool               { return false }
func isOwn(fs.FileInfo) bool                  { return true }
func hasOneName(fs.FileInfo) bool             { return true }
func nextData(_ *os.File, offset int64) int64 { return offset }
func tryLock(*os.File) bool                   { return true }
func keepOwner(*os.File, fs.FileInfo)         {}
func setLinkTime(folder, string, time.Time)   {}

// flush closes f, which has no lock to keep.
func flush(f *os.File) error { return f.Close() }
