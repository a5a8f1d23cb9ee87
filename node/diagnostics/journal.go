package diagnostics

import (
	"context"
	"log/slog"
	"strings"
	"sync"

	"warren/internal/safetext"
)

// Limits on the number and length of the lines that a Journal keeps.
const (
	journalLines  = 1000
	maxLineLength = 1024 // bytes
)

// Journal is a slog.Handler that keeps the newest log lines in memory, and passes each record on to
// another handler. It is safe for concurrent use.
type Journal struct {
	next  slog.Handler
	text  slog.Handler
	lines *ring
}

// NewJournal returns a Journal that passes records on to next.
func NewJournal(next slog.Handler) *Journal {
	lines := &ring{}
	return &Journal{next: next, lines: lines, text: slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug})}
}

// Text returns the kept lines, oldest first.
func (j *Journal) Text() string { return j.lines.String() }

// Enabled implements slog.Handler.
func (j *Journal) Enabled(ctx context.Context, l slog.Level) bool { return j.next.Enabled(ctx, l) }

// Handle implements slog.Handler.
func (j *Journal) Handle(ctx context.Context, r slog.Record) error {
	_ = j.text.Handle(ctx, r.Clone()) // writing to the ring cannot fail
	return j.next.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (j *Journal) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Journal{next: j.next.WithAttrs(attrs), text: j.text.WithAttrs(attrs), lines: j.lines}
}

// WithGroup implements slog.Handler.
func (j *Journal) WithGroup(name string) slog.Handler {
	return &Journal{next: j.next.WithGroup(name), text: j.text.WithGroup(name), lines: j.lines}
}

// ring is a ring buffer of the newest lines.
type ring struct {
	mu    sync.Mutex
	lines [journalLines]string
	next  int
}

// Write stores one line, truncated to maxLineLength.
func (r *ring) Write(line []byte) (int, error) {
	text := string(line)
	if len(text) > maxLineLength {
		text = safetext.Cut(text, maxLineLength) + "...\n"
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines[r.next%journalLines] = text
	r.next++
	return len(line), nil
}

func (r *ring) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()

	var b strings.Builder
	for i := max(0, r.next-journalLines); i < r.next; i++ {
		b.WriteString(r.lines[i%journalLines])
	}
	return b.String()
}
