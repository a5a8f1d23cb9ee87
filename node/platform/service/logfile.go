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

// logFile is a rotating log of at most twice limit bytes: the file at path, and its predecessor
// with ".1" appended. While the disk is full, lines are lost.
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
		if err := l.openFile(os.O_APPEND); err != nil {
			return 0, err
		}
	}

	if l.size > 0 && l.size+int64(len(line)) > l.limit {
		_ = l.file.Close()
		// If a reader has either file open and the rename fails, the file is truncated anyway, to
		// keep the size limit.
		_ = os.Rename(l.path, l.path+".1")
		if err := l.openFile(os.O_TRUNC); err != nil {
			return 0, err
		}
	}

	n, err := l.file.Write(line)
	l.size += int64(n)
	return n, err
}

func (l *logFile) openFile(flag int) (err error) {
	l.size = 0
	if l.file, err = os.OpenFile(l.path, os.O_WRONLY|os.O_CREATE|flag, 0o600); err != nil {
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

// LogFile returns the path of the service's log on Windows and macOS.
func LogFile(dir platform.Dir) string { return dir.Logs("warren.log") }

// CrashFile returns the path to which that service writes its crash reports.
func CrashFile(dir platform.Dir) string { return dir.Logs("crash.log") }

// openLog prepares the service's log and crash file. It writes nothing if the state folder cannot
// be trusted.
func openLog(dir platform.Dir) (*logFile, error) {
	err := dir.Check()
	if fault.KindOf(err) == fault.NotFound {
		err = dir.Create()
	}
	if err != nil && !disk.Unwritable(err) { // a full or read-only disk must not stop the node
		return nil, err
	}
	_ = os.Mkdir(dir.Logs(), 0o700) // a node runs without a log too

	// A service has no standard error, where Go would report a panic.
	crashes := CrashFile(dir)
	flag := os.O_APPEND
	if info, err := os.Stat(crashes); err == nil && info.Size() > logLimit {
		flag = os.O_TRUNC
	}
	if f, err := os.OpenFile(crashes, os.O_WRONLY|os.O_CREATE|flag, 0o600); err == nil {
		_ = debug.SetCrashOutput(f, debug.CrashOptions{})
		_ = f.Close()
	}

	return &logFile{path: LogFile(dir), limit: logLimit}, nil
}
