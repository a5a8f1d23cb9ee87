package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"warren/feature/sessions/transfer"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	meterInterval = 200 * time.Millisecond
	meterSamples  = 25 // the rate is averaged over the last five seconds
)

// copyMeter is the transfer.Observer that draws one line of progress.
type copyMeter struct {
	out     io.Writer
	targets int

	mu      sync.Mutex
	each    map[string]transfer.Status
	moved   int64 // bytes that crossed the network, in all attempts
	samples []copySample
	drawn   bool
}

type copySample struct {
	at    time.Time
	moved int64
}

func (m *copyMeter) Progress(target string, s transfer.Status) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.each[target]
	m.moved += max(s.Bytes-s.Reused-(before.Bytes-before.Reused), 0)
	m.each[target] = s
}

func (m *copyMeter) Interrupted(device string, why error) {
	m.replace(printable(fmt.Sprintf("%s: %s; reconnecting to resume (Ctrl-C stops)", device, fault.Of(why).Message))+"\n", false)
}

// replace writes text over the progress line, if there is one.
func (m *copyMeter) replace(text string, isProgress bool) {
	m.mu.Lock()
	if m.drawn {
		text = "\r\x1b[K" + text
	}
	m.drawn = isProgress
	m.mu.Unlock()
	fmt.Fprint(m.out, text)
}

// show draws until hide is called.
func (m *copyMeter) show(ctx context.Context) (hide func()) {
	ctx, cancel := context.WithCancel(ctx)
	var drawing sync.WaitGroup
	drawing.Go(func() {
		for ctx.Err() == nil {
			line := m.line(time.Now())
			if width := columns(m.out); width > 0 {
				line = line[:min(len(line), width-1)]
			}
			m.replace(line, true)
			retry.Pause(ctx, meterInterval)
		}
		m.replace("", false)
	})
	return func() {
		cancel()
		drawing.Wait()
	}
}

// line takes a sample and describes all targets together, in ASCII.
func (m *copyMeter) line(now time.Time) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples = append(m.samples[max(len(m.samples)-meterSamples, 0):], copySample{now, m.moved})
	if len(m.each) == 0 {
		return "Preparing..."
	}
	var bytes, files, totalBytes, totalFiles int64
	for _, s := range m.each {
		bytes += s.Bytes
		files += s.Files
		totalBytes = max(totalBytes, s.TotalBytes*int64(m.targets))
		totalFiles = max(totalFiles, s.TotalFiles*int64(m.targets))
	}
	totalBytes = max(totalBytes, bytes)
	first := m.samples[0]
	left := "--:--"
	rate := float64(m.moved-first.moved) / max(now.Sub(first.at), meterInterval).Seconds()
	if rate > 0 {
		s := int64(float64(totalBytes-bytes)/rate + 0.5)
		left = fmt.Sprintf("%02d:%02d", s/60%60, s%60)
		if s >= 3600 {
			left = fmt.Sprintf("%d:%s", s/3600, left)
		}
	}
	line := fmt.Sprintf("%3d%%  %s of %s  %s/s  %s left", 100*bytes/max(totalBytes, 1), size(uint64(bytes)), size(uint64(totalBytes)), size(uint64(rate)), left)
	if totalFiles > 1 {
		line += fmt.Sprintf("  %d of %d files", files, totalFiles)
	}
	return line
}
