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

// machine gives the sources access to a computer's files and programs. Tests replace root and
// command. It is also the platform for Linux.
type machine struct {
	// root is the folder that stands for "/".
	root string
	// pid is the node's own process ID.
	pid int
	// command prepares a program to run. It returns nil if the program is not installed.
	command func(ctx context.Context, name string, args ...string) *exec.Cmd
	// extraEnv is added to the environment of each program.
	extraEnv []string
}

// fullPath places name below m.root, unless name begins with a Windows drive.
func (m machine) fullPath(name string) string {
	if filepath.VolumeName(name) != "" {
		return name
	}
	return filepath.Join(m.root, name)
}

func (m machine) hasFile(name string) bool {
	_, err := os.Stat(m.fullPath(name))
	return err == nil
}

// readText returns the trimmed contents of a small file, or "" if it cannot be read.
func (m machine) readText(name string) string {
	data, _ := os.ReadFile(m.fullPath(name))
	return strings.Trim(string(data), " \t\r\n\x00")
}

// listFolder returns the sorted names in a folder.
func (m machine) listFolder(dir string) ([]string, error) {
	entries, err := os.ReadDir(m.fullPath(dir))
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, err
}

// glob returns the full paths of the files that match a pattern.
func (m machine) glob(pattern string) []string {
	paths, _ := filepath.Glob(m.fullPath(pattern))
	return paths
}

// fingerprintFiles returns a hash that changes whenever a file that matches one of the patterns
// changes.
func (m machine) fingerprintFiles(patterns []string) uint64 {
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

// newestModTime returns the latest modification time among the files that match a pattern, in Unix
// milliseconds. It returns 0 if no file matches.
func (m machine) newestModTime(pattern string) (newest int64) {
	for _, path := range m.glob(pattern) {
		if info, err := os.Stat(path); err == nil {
			newest = max(newest, info.ModTime().UnixMilli())
		}
	}
	return newest
}

func (m machine) parseFile(name string, parse func(io.Reader) error) error {
	f, err := os.Open(m.fullPath(name))
	if err != nil {
		return err
	}
	defer f.Close()
	return parse(f)
}

// lineParser returns a parser that calls onLine for each line of its input. A line is valid only
// during the call, and is cut after 16 KiB.
func lineParser(onLine func(line []byte)) func(io.Reader) error {
	return func(r io.Reader) error {
		buffered := bufio.NewReaderSize(r, 16<<10)
		for isContinuation := false; ; {
			line, isCut, err := buffered.ReadLine()
			if err != nil {
				return ifElse(errors.Is(err, io.EOF), nil, err)
			}
			if !isContinuation {
				onLine(line)
			}
			isContinuation = isCut
		}
	}
}

// findSetting returns the value, without quotes, from the first line that consists of key,
// separator and a value. It returns "" if there is no such line.
func findSetting(text, key, separator string) string {
	for line := range strings.Lines(text) {
		if k, v, ok := strings.Cut(line, separator); ok && strings.TrimSpace(k) == key {
			return strings.Trim(strings.TrimSpace(v), `"'`)
		}
	}
	return ""
}

// parseNumber parses an unsigned decimal number. It returns 0 if s is not one.
func parseNumber(s string) int64 {
	n, err := strconv.ParseUint(s, 10, 63)
	return ifElse(err == nil, int64(n), 0)
}

// newCommand prepares a program to run in the C locale, or returns nil if it is not installed. It
// also looks in the sbin folders, which an ordinary user's PATH lacks.
func newCommand(ctx context.Context, name string, args ...string) *exec.Cmd {
	for _, dir := range []string{"", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			cmd := exec.CommandContext(ctx, path, args...)
			// With NOTIFY_SOCKET, systemd's own programs would report their exit as the node's.
			cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
			cmd.Env = append(cmd.Env, "LC_ALL=C")
			cmd.Dir = "/"
			return cmd
		}
	}
	return nil
}

// The limits for one run of a program.
const (
	runTimeout     = 3 * time.Minute
	maxOutputBytes = 64 << 20
)

// runProgram runs a program at low priority, and passes its output to parse. A missing program and
// missing rights give a permanentError. For any other exit status than 0, the error wraps an
// *exec.ExitError.
func (m machine) runProgram(ctx context.Context, parse func(io.Reader) error, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	cmd := m.command(ctx, name, args...)
	if cmd == nil {
		return unsupportedErrorf("%s is not installed", name)
	}

	cmd.Env = append(cmd.Environ(), m.extraEnv...)
	var stderr prefixBuffer
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = startAtLowPriority(cmd)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}

	output := &io.LimitedReader{R: stdout, N: maxOutputBytes}
	parseErr := parse(output)
	// Drain the output that parse has left, so that the program can exit.
	_, _ = io.Copy(io.Discard, output)
	if output.N == 0 {
		cancel()
	}

	switch err := cmd.Wait(); {
	case output.N == 0:
		return fmt.Errorf("%s printed more than %d MiB", name, maxOutputBytes>>20)
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("%s did not finish in time", name)
	case err != nil && isPermissionMessage(string(stderr)):
		return permanentError{causeDenied, name + " needs root's rights"}
	case err != nil:
		return fmt.Errorf("%s: %s (%w)", name, cmp.Or(string(bytes.TrimSpace(stderr)), "no message"), err)
	case parseErr != nil:
		return fmt.Errorf("read the output of %s: %w", name, parseErr)
	}
	return nil
}

func isPermissionMessage(message string) bool {
	return strings.Contains(message, "not permitted") || strings.Contains(message, "Permission denied") || strings.Contains(message, "insufficient permissions")
}

// prefixBuffer is an io.Writer that keeps only the first maxTextBytes.
type prefixBuffer []byte

func (b *prefixBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxTextBytes-len(*b))]...)
	return len(p), nil
}
