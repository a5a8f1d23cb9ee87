//go:build unix

package action

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"warren/fleet/job"
)

// scanLog is the file from which the inventory reads the findings of virus scans.
const scanLog = "/var/log/clamav/warren.log"

// scanPaths returns the paths to scan with links resolved, as clamscan prints them. If none are
// given, it returns the folders in which users and servers usually put files.
func (m machine) scanPaths(given []string) (paths []string, err error) {
	names := given
	if len(names) == 0 {
		names = []string{"/home", "/root", "/tmp", "/var/tmp", "/srv", "/var/www", "/opt", "/usr/local"}
	}

	for _, name := range names {
		if resolved, err := filepath.EvalSymlinks(m.hostPath(name)); err == nil {
			paths = append(paths, resolved)
		} else if len(given) > 0 {
			return nil, fmt.Errorf("cannot scan %s: %w", name, err)
		}
	}
	if len(paths) == 0 {
		return nil, errors.New("none of the usual folders exists; name the paths to scan")
	}
	return paths, nil
}

// scanForViruses is the action virus.scan. It removes nothing, but fails if it finds malware, so
// that the machine stands out.
func (m machine) scanForViruses(ctx context.Context, c job.Call) error {
	paths, err := m.scanPaths(c.GetArgs())
	if err != nil {
		return err
	}

	cmd := m.Command(ctx, "clamscan", append([]string{"--recursive", "--infected", "--exclude-dir=^/(proc|sys|dev)(/|$)"}, paths...)...)
	if cmd == nil {
		return errors.New("ClamAV is not installed; try warren software install with the package clamav")
	}
	cmd.Stderr = c.Stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start clamscan: %w", err)
	}

	lowerPriority(cmd.Process.Pid)
	found, files, total := readScan(stdout, c.Stdout)
	err = cmd.Wait()
	complete := err == nil || (cmd.ProcessState.ExitCode() == 1 && total > 0) // exit code 1 means that it found malware

	// Only a complete scan replaces the earlier findings under its paths.
	var rescanned []string
	if complete {
		rescanned = paths
	}
	if err := m.logFindings(found, rescanned); err != nil {
		return fmt.Errorf("the result cannot reach the inventory; try again as root: %w", err)
	}

	switch _, isExitError := errors.AsType[*exec.ExitError](err); {
	case total > 0:
		return fmt.Errorf("malware in %d of %s files; remove it and scan again", total, files)
	case ctx.Err() != nil:
		return ctx.Err()
	case isExitError:
		return errors.New("clamscan could not scan everything; if it has no signatures, try warren posture fix with virus-signatures")
	case err == nil:
		fmt.Fprintf(c.Stdout, "nothing found in %s files\n", files)
	}
	return err
}

// readScan parses clamscan's output. It returns up to maxFindings lines "PATH: SIGNATURE FOUND",
// the number of scanned files as text for a message, and the total number of findings.
func readScan(r io.Reader, out io.Writer) (found []string, files string, total int) {
	files = "the" // messages say "in the files" if the number is missing
	for lines := bufio.NewScanner(r); lines.Scan(); {
		line := lines.Text()
		if n, ok := strings.CutPrefix(line, "Scanned files: "); ok {
			files = maskUnprintable(n)
		}
		if !strings.HasSuffix(line, " FOUND") {
			continue
		}

		total++
		if total <= maxFindings {
			found = append(found, line+"\n")
			fmt.Fprintln(out, maskUnprintable(line))
		}
	}

	_, _ = io.Copy(io.Discard, r) // drain the rest if a line was too long
	return found, files, total
}

// logFindings writes found to scanLog. It keeps earlier findings, except under the rescanned paths.
func (m machine) logFindings(found, rescanned []string) error {
	for line := range strings.Lines(m.readText(scanLog)) {
		covers := func(p string) bool {
			return p == "/" || strings.HasPrefix(line, p+"/") || strings.HasPrefix(line, p+": ")
		}
		if len(found) < maxFindings && !slices.ContainsFunc(rescanned, covers) && !slices.Contains(found, line) {
			found = append(found, line)
		}
	}

	return m.writeFile(scanLog, strings.Join(found, ""), 0o640)
}
