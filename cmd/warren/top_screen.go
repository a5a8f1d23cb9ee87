package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"
	"unicode"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/fault"
)

// topScreen shows what next gives on the whole terminal, until the person quits.
// The caller ends ctx afterwards.
func (a *app) topScreen(ctx context.Context, next func() (*fleetv1.LiveFrame, error), o topOptions) error {
	const (
		// The alternate screen, without a cursor and without line wrap.
		enter, leave = "\x1b[?1049h\x1b[?25l\x1b[?7l", "\x1b[?7h\x1b[?25h\x1b[?1049l"
		ctrlC, ctrlD = 3, 4
	)
	frame, err := next() // a refusal leaves the terminal alone
	if err != nil {
		return err
	}
	ends := make(chan os.Signal, 1)
	resizes := make(chan os.Signal, 1)
	notifyEnds(ends)
	defer signal.Stop(ends)
	a.notifyResize(ctx, resizes)
	t := &localTerminal{app: a}
	if err := t.takeOver(); err != nil {
		return fault.New(fault.Internal, "cannot set up the terminal: %w", err).Try("--count 1")
	}
	defer t.restore()
	fmt.Fprint(a.out, enter)
	defer fmt.Fprint(a.out, leave)

	frames, lost := pumped(ctx, next)
	typed, hungUp := pumped(ctx, func() (string, error) {
		buf := make([]byte, 64)
		n, err := a.in.Read(buf)
		return string(buf[:n]), err
	})
	for {
		w := a.window()
		fmt.Fprint(a.out, topPicture(frame, o, int(w.GetColumns()), int(w.GetRows()), time.Now()))
		select {
		case frame = <-frames:
		case <-resizes:
		case <-time.After(2 * time.Second): // to show that the frame is getting old
		case keys := <-typed:
			keys, _, _ = strings.Cut(keys, "\x1b") // arrow keys end in letters
			for _, key := range keys {
				if key = unicode.ToLower(key); key == 'q' || key == ctrlC || key == ctrlD {
					return nil
				}
				for _, order := range topOrders() {
					if rune(order[0]) == key {
						o.sort = order
					}
				}
			}
		case err := <-lost:
			return err
		case <-hungUp:
			return nil
		case <-ends:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// pumped turns a blocking call into channels. Its goroutine ends with the process
// at the latest: a read from the terminal cannot be called back.
func pumped[T any](ctx context.Context, next func() (T, error)) (<-chan T, <-chan error) {
	values := make(chan T)
	failed := make(chan error, 1)
	go func() {
		for {
			v, err := next()
			if err != nil {
				failed <- err
				return
			}
			select {
			case values <- v:
			case <-ctx.Done():
				return
			}
		}
	}()
	return values, failed
}

// topPicture draws every row of the screen.
func topPicture(f *fleetv1.LiveFrame, o topOptions, width, height int, now time.Time) string {
	const (
		bold    = "\x1b[1m"
		inverse = "\x1b[7m"
		regular = "\x1b[m"
	)
	lines := append(topSummary(f, width, max(height/10, 1)), "")
	styles := map[int]string{0: bold, len(lines): inverse}
	lines = append(lines, topTable(f, o, width)...)

	footer := "q quits; first letter sorts: " + strings.Replace(strings.Join(topOrders(), " "), o.sort, "["+o.sort+"]", 1)
	if age := now.Sub(millis(f.GetTime())); age > 3*time.Second {
		footer = fmt.Sprintf("No reading for %.0f seconds. Waiting for the device; q quits.", age.Seconds())
		styles[height-1] = inverse
	}
	var b strings.Builder
	for row := range height {
		line := ""
		if row == height-1 {
			line = footer
		} else if row < len(lines) {
			line = lines[row]
		}
		fmt.Fprintf(&b, "\x1b[%d;1H%s%s"+regular, row+1, styles[row], fixedWidth(line, width))
	}
	return b.String()
}
