package action

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"warren/fleet/internal/winsys"
	"warren/fleet/job"
	"warren/internal/disk"
)

var errNoDefender = errors.New("this machine has no Microsoft Defender; use warren run with its own scanner")

// defenderCommand prepares a call of Defender's newest MpCmdRun.exe, to which the registry points.
// It returns nil if Defender is not installed.
func defenderCommand(ctx context.Context, args ...string) *exec.Cmd {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SOFTWARE\Microsoft\Windows Defender`, registry.QUERY_VALUE)
	if err != nil {
		return nil
	}
	defer key.Close()

	dir, _, _ := key.GetStringValue("InstallLocation")
	path := filepath.Join(dir, "MpCmdRun.exe")
	if _, err := os.Stat(path); err != nil || !filepath.IsAbs(path) {
		return nil
	}
	return exec.CommandContext(ctx, path, args...)
}

// scanForViruses is the action virus.scan. It removes nothing, but fails if it finds malware, so
// that the machine stands out. By default it scans the folders where users and programs put files.
func (m machine) scanForViruses(ctx context.Context, c job.Call) error {
	if m.defenderCommand(ctx) == nil {
		return errNoDefender
	}

	paths := c.GetArgs()
	if len(paths) == 0 {
		for _, id := range []*windows.KNOWNFOLDERID{windows.FOLDERID_UserProfiles, windows.FOLDERID_ProgramData} {
			path, err := windows.KnownFolderPath(id, 0)
			if err != nil {
				return fmt.Errorf("the usual folders cannot be found (%w); name the paths to scan", err)
			}
			paths = append(paths, path)
		}
	}

	return tryEach(ctx, paths, func(path string) error { return m.scanOne(ctx, c, path) })
}

func (m machine) scanOne(ctx context.Context, c job.Call, path string) error {
	if !hasDrivePrefix(path) {
		return fmt.Errorf(`cannot scan %s: this machine runs Windows; use a path such as C:\Users`, path)
	}
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("cannot scan %s: %w", path, err)
	}

	cmd := m.defenderCommand(ctx, "-Scan", "-ScanType", "3", "-File", filepath.Clean(path), "-DisableRemediation")
	if cmd == nil {
		return errNoDefender
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start Defender: %w", err)
	}

	findings, found, lastLine := readDefender(stdout, c.Stdout)
	err = cmd.Wait()
	skipped := strings.HasSuffix(lastLine, "was skipped.")
	hasVerdict := err == nil || found > 0
	complete := ctx.Err() == nil && !skipped && hasVerdict
	if err := m.logFindings(findings, path, complete); err != nil {
		return fmt.Errorf("the result cannot reach the inventory; try again as root: %w", err)
	}

	switch {
	case found > 0:
		return fmt.Errorf("malware in %d of the files in %s; remove it and scan again", found, path)
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return fmt.Errorf("%s was not scanned (%w): %.300s; Defender is off where another scanner is installed", path, err, lastLine)
	case skipped:
		return fmt.Errorf("%s was not scanned, since Defender skipped it; check its exclusions", path)
	}
	fmt.Fprintf(c.Stdout, "nothing found in %s\n", path)
	return nil
}

// readDefender parses MpCmdRun's output, and prints the findings in clamscan's format. It returns
// up to maxFindings findings, their total number and the last line. The output is always English,
// with a line "Threat : NAME" before the lines "file : PATH" of each threat.
func readDefender(r io.Reader, out io.Writer) (findings []winsys.ScanFinding, found int, lastLine string) {
	threat := ""
	for lines := bufio.NewScanner(r); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if !utf8.ValidString(line) {
			line = string(winsys.FromOEM([]byte(line)))
		}
		if line != "" {
			lastLine = maskUnprintable(line)
		}

		switch key, value, _ := strings.Cut(line, " : "); strings.TrimSpace(key) {
		case "Threat":
			threat = value
		case "file":
			found++
			if found <= maxFindings {
				fmt.Fprintf(out, "%s: %s FOUND\n", value, threat)
				file, _, _ := strings.Cut(value, "->") // what follows is inside an archive
				findings = append(findings, winsys.ScanFinding{Path: file, Threat: threat, Time: time.Now()})
			}
		}
	}

	_, _ = io.Copy(io.Discard, r) // drain the rest if a line was too long
	return findings, found, lastLine
}

// logFindings writes found to the scan log. It keeps earlier findings, except under path if its
// scan was complete.
func (m machine) logFindings(found []winsys.ScanFinding, path string, complete bool) error {
	folded := func(p string) string { return strings.ToLower(strings.TrimSuffix(filepath.Clean(p), `\`)) + `\` }
	earlier, _ := winsys.ScanFindings(m.scanLog) // a damaged log is started again
	// A file that is found again keeps the time at which it was first found.
	for _, old := range earlier {
		switch i := slices.IndexFunc(found, func(f winsys.ScanFinding) bool { return f.Path == old.Path }); {
		case i >= 0:
			found[i].Time = old.Time
		case len(found) < maxFindings && (!complete || !strings.HasPrefix(folded(old.Path), folded(path))):
			found = append(found, old)
		}
	}

	data, err := json.Marshal(found)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(m.scanLog), 0o700)); err != nil {
		return err
	}
	return disk.Save(m.scanLog, data)
}
