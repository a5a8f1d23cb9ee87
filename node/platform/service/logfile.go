package service

import (
	"os"
	"sync"

	"warren/node/platform"
)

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

// LogFile is where the Windows service of dir logs.
func LogFile(dir platform.Dir) string { return dir.Logs("warren.log") }

// CrashFile is where the Windows service of dir writes its crash reports.
func CrashFile(dir platform.Dir) string { return dir.Logs("crash.log") }
