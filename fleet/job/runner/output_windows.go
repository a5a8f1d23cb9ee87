package runner

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
)

// pollPipe reads the bytes that are available in the program's stdout or stderr pipe into b,
// without blocking.
func (p *process) pollPipe(stream int, b []byte) (_ []byte, open bool) {
	var n uint32
	if ok, _, _ := peekNamedPipe.Call(uintptr(p.handles[stream]), 0, 0, 0, uintptr(unsafe.Pointer(&n)), 0); ok == 0 {
		return nil, false
	}
	if n > 0 && windows.ReadFile(p.handles[stream], b[:min(int(n), len(b))], &n, nil) != nil {
		return nil, false
	}
	return b[:n], true
}

// readStream passes the output of one stream to consume, as UTF-8, until the stream ends or until
// stopReading's deadline. It reports whether the stream is still open.
func (p *process) readStream(stream int, consume func([]byte)) (open bool) {
	text := recoder{decode: winsys.FromOEM}
	emit := func(b []byte) {
		if len(b) > 0 {
			consume(b)
		}
	}
	defer func() { emit(text.flush()) }()

	stopping := p.stopping
	buffer := make([]byte, 64<<10)
	for pause := time.Millisecond; ; {
		if until := p.readDeadline.Load(); until != nil && !time.Now().Before(*until) {
			return true
		}

		b, open := p.pollPipe(stream, buffer)
		switch {
		case !open:
			return false
		case len(b) > 0:
			emit(text.filter(b))
			pause = time.Millisecond
			continue
		case pause == pollEvery:
			emit(text.flushPartialLine())
		}

		select {
		case <-stopping:
			stopping = nil
		case <-time.After(pause):
		}
		pause = min(2*pause, pollEvery)
	}
}

func (p *process) stopReading(after time.Duration) {
	if p.readDeadline.Swap(new(time.Now().Add(after))) == nil {
		close(p.stopping)
	}
}

// readBuffered returns the output that is still in a pipe.
func (p *process) readBuffered(stream int) []byte {
	b, _ := p.pollPipe(stream, make([]byte, maxPipe))
	text := recoder{decode: winsys.FromOEM}
	return append(text.filter(b), text.flush()...)
}

// discardStream starts a process that drains a stream which a daemon has kept open. Without a
// reader, the daemon's next write would fail.
func (p *process) discardStream(stream int, user User) {
	sink, err := startSink(p.handles[stream], func(path string, argv []string, files []*os.File) (*os.Process, error) {
		return user.Start(path, argv, user.Environment, files)
	})
	if err != nil {
		return
	}
	defer windows.Close(sink)

	if resumeProcess(sink) != nil {
		_ = windows.TerminateProcess(sink, killedExitCode)
	}
}
