package service

import (
	"os"
	"runtime/debug"
	"sync"

	"warren/internal/disk"
	"warren/node/fault"
	"warren/node/platform"
)

// logLimit bounds each of the two log files, in bytes.
const logLimit = 4 << 20

// logFile is a log of at most twice limit bytes: the file at path, and the one before
// it with ".1" appended. Where the disk is full, lines are lost until it has room again.
type logFile struct {
	path  string
	limit int64

	mu   sync.Mutex
	file *os.File
	size int64
}

func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == nil {
		if err := l.open(os.O_APPEND); err != nil {
			return 0, err
		}
	}
	if l.size > 0 && l.size+int64(len(line)) > l.limit {
		_ = l.file.Close()
		_ = os.Rename(l.path, l.path+".1") // where a reader holds either open, the bound comes first
		if err := l.open(os.O_TRUNC); err != nil {
			return 0, err
		}
	}
	n, err := l.file.Write(line)
	l.size += int64(n)
	return n, err
}

func (l *logFile) open(how int) (err error) {
	l.size = 0
	if l.file, err = os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|how, 0o600); err != nil {
		return err
	}
	if info, err := l.file.Stat(); err == nil {
		l.size = info.Size()
	}
	return nil
}

func (l *logFile) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.file
	l.file = nil
	if f == nil {
		return nil
	}
	return f.Close()
}

// LogFile is where the service of dir logs on Windows and macOS.
func LogFile(dir platform.Dir) string { return dir.Logs("warren.log") }

// CrashFile is where that service writes its crash reports.
func CrashFile(dir platform.Dir) string { return dir.Logs("crash.log") }

// openLog writes nothing into a folder that cannot be trusted.
func openLog(dir platform.Dir) (*logFile, error) {
	err := dir.Check()
	if fault.KindOf(err) == fault.NotFound {
		err = dir.Create()
	}
	if err != nil && !disk.Unwritable(err) {
		return nil, err
	}
	_ = os.Mkdir(dir.Logs(), 0o700) // a node runs without a log too
	// A service has no standard error, where Go would report a panic.
	crashes := CrashFile(dir)
	how := os.O_APPEND
	if info, err := os.Stat(crashes); err == nil && info.Size() > logLimit {
		how = os.O_TRUNC
	}
	if f, err := os.OpenFile(crashes, os.O_WRONLY|os.O_CREATE|how, 0o600); err == nil {
		_ = debug.SetCrashOutput(f, debug.CrashOptions{})
		_ = f.Close()
	}
	return &logFile{path: LogFile(dir), limit: logLimit}, nil
}
