package inventory

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// machine is the files and programs that sources read.
type machine struct {
	root string
	// pid is the node's.
	pid int
	// command prepares a program; nil where it is not installed.
	command func(ctx context.Context, name string, args ...string) *exec.Cmd
	// env is added to that of programs.
	env []string
}

func (m machine) path(name string) string {
	if filepath.VolumeName(name) != "" {
		return name
	}
	return filepath.Join(m.root, name)
}

func (m machine) has(name string) bool {
	_, err := os.Stat(m.path(name))
	return err == nil
}

// text is the contents of a small file; empty where it cannot be read.
func (m machine) text(name string) string {
	data, _ := os.ReadFile(m.path(name))
	return strings.Trim(string(data), " \t\r\n\x00")
}

// names lists a folder, sorted.
func (m machine) names(dir string) ([]string, error) {
	entries, err := os.ReadDir(m.path(dir))
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// glob returns the full paths of the files that match.
func (m machine) glob(pattern string) []string {
	paths, _ := filepath.Glob(m.path(pattern))
	return paths
}

// stamp changes when one of the files that match does.
func (m machine) stamp(patterns []string) uint64 {
	h := fnv.New64a()
	for _, pattern := range patterns {
		for _, path := range m.glob(pattern) {
			if info, err := os.Stat(path); err == nil {
				fmt.Fprintln(h, path, info.Size(), info.ModTime().UnixNano(), changeTime(info).UnixNano())
			}
		}
	}
	return h.Sum64()
}

// modified is when the newest of the files that match was written, in Unix
// milliseconds; 0 where there is none.
func (m machine) modified(pattern string) (newest int64) {
	for _, path := range m.glob(pattern) {
		if info, err := os.Stat(path); err == nil {
			newest = max(newest, info.ModTime().UnixMilli())
		}
	}
	return newest
}

func (m machine) parseFile(name string, parse func(io.Reader) error) error {
	f, err := os.Open(m.path(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return parse(f)
}

// lines makes a parser of a function that takes one line at a time. The line is
// only valid during the call, and cut if it is very long.
func lines(each func(line []byte)) func(io.Reader) error {
	return func(r io.Reader) error {
		buffered := bufio.NewReaderSize(r, 16<<10)
		for continued := false; ; {
			line, more, err := buffered.ReadLine()
			if err != nil {
				return pick(errors.Is(err, io.EOF), nil, err)
			}
			if !continued {
				each(line)
			}
			continued = more
		}
	}
}

// setting is the value in the first line of the form key, separator, value.
func setting(text, key, separator string) string {
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(line, separator); ok && strings.TrimSpace(k) == key {
			return strings.Trim(strings.TrimSpace(v), `"'`)
		}
	}
	return ""
}

// number is 0 for what is none.
func number(s string) int64 {
	n, err := strconv.ParseUint(s, 10, 63)
	return pick(err == nil, int64(n), 0)
}

// command also looks where an ordinary user's PATH does not.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	for _, dir := range []string{"", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			cmd := exec.CommandContext(ctx, path, args...)
			// systemd's own programs would report their exit as the node's.
			cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
			cmd.Env = append(cmd.Env, "LC_ALL=C")
			cmd.Dir = "/"
			return cmd
		}
	}
	return nil
}

// Limits of one run of a program.
const (
	runLimit  = 3 * time.Minute
	maxOutput = 64 << 20
)

// run runs a program at low priority and hands its output to parse. An exit
// status other than 0 is an *exec.ExitError.
func (m machine) run(ctx context.Context, parse func(io.Reader) error, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	cmd := m.command(ctx, name, args...)
	if cmd == nil {
		return lacking("%s is not installed", name)
	}
	cmd.Env = append(cmd.Environ(), m.env...)
	var stderr head
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = startGently(cmd)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	output := &io.LimitedReader{R: stdout, N: maxOutput}
	parseErr := parse(output)
	_, _ = io.Copy(io.Discard, output)
	if output.N == 0 {
		cancel()
	}
	switch err := cmd.Wait(); {
	case output.N == 0:
		return fmt.Errorf("%s printed more than %d MiB", name, maxOutput>>20)
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("%s did not finish in time", name)
	case err != nil && refused(string(stderr)):
		return obstacle{denied, name + " needs root's rights"}
	case err != nil:
		return fmt.Errorf("%s: %s (%w)", name, cmp.Or(string(bytes.TrimSpace(stderr)), "no message"), err)
	case parseErr != nil:
		return fmt.Errorf("read the output of %s: %w", name, parseErr)
	}
	return nil
}

func refused(message string) bool {
	return strings.Contains(message, "not permitted") || strings.Contains(message, "Permission denied") || strings.Contains(message, "insufficient permissions")
}

// head keeps the beginning of what is written to it.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), maxText-len(*h))]...)
	return len(p), nil
}
