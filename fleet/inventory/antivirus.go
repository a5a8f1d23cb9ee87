package inventory

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

const (
	clamSignatures = "/var/lib/clamav"
	clamLogs       = "/var/log/clamav/*.log"
	// The daemon has the first socket on Debian, and the second on Red Hat's systems.
	clamSocket     = "/run/clamav/clamd.ctl"
	clamScanSocket = "/run/clamd.scan/clamd.sock"
	// clamScanLog is written again by each of warren's own scans.
	clamScanLog = "/var/log/clamav/warren.log"
	// clamTail is how much of the end of a log is read.
	clamTail    = 8 << 20
	maxFindings = 100
	// maxScanAge is how long a scan that has found nothing vouches for the machine.
	maxScanAge = 30 * day
)

// withProtection adds the series of real-time protection to what a reader of scanners finds.
// A machine without a scanner has it too, since uninstalling one switches it off.
func withProtection(read reader) reader {
	return func(ctx context.Context, req request) (reading, error) {
		r, err := read(ctx, req)
		if r.Part.Inventory != nil {
			r.Gauges = append(r.Gauges, boolean(series.VirusProtection, "", r.Part.GetAntivirus().GetRunning()))
		}
		return r, err
	}
}

// antivirus reads ClamAV's files and starts no scan. A finding counts until a later
// scan clears it while the file exists, and for a day if the file is gone: somebody should
// hear of what was moved to quarantine.
func (m machine) antivirus(ctx context.Context, req request) (reading, error) {
	infected := factsOf("virus")
	if m.command(ctx, "clamscan") == nil && m.command(ctx, "clamd") == nil {
		return found(&fleetv1.Inventory{}, infected), nil
	}
	av := &fleetv1.Antivirus{Name: "ClamAV", Running: m.has(clamSocket) || m.has(clamScanSocket)}
	r := found(&fleetv1.Inventory{Antivirus: av})
	// Missing signatures go on ageing, from the last ones or from when they were first looked for.
	r.Seen = map[string]time.Time{clamSignatures: cmp.Or(req.last.Seen[clamSignatures], req.now)}
	version, built, forbidden := m.signatures()
	if built > 0 {
		av.SignaturesVersion = version
		av.SignaturesTime = built * 1000
		r.Seen[clamSignatures] = time.Unix(built, 0)
	}
	if built > 0 || !forbidden {
		r.Gauges = append(r.Gauges, gauge{Name: series.VirusSignaturesAge, Time: r.Seen[clamSignatures]})
	}
	logs, err := m.scanLogs()
	var logged map[string]*fleetv1.VirusFinding
	if err == nil {
		logged, err = m.loggedFindings(logs, req.last.Part.GetAntivirus().GetFindings())
	}
	if err != nil {
		return pick(causeOf(err) == denied, r, reading{}), err
	}
	for _, path := range slices.Sorted(maps.Keys(logged)) {
		f := logged[path]
		key := tidyText(f.Signature + " " + path)
		seen := cmp.Or(req.last.Seen[key], time.UnixMilli(f.Time))
		r.Seen[key], f.Time = seen, seen.UnixMilli()
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && req.now.Sub(seen) >= newFor {
			continue
		}
		infected.values[path] = f.Signature
		if len(av.Findings) < maxFindings {
			av.Findings = append(av.Findings, f)
		}
	}
	r.facts = []facts{infected}
	r.Gauges = append(r.Gauges, count(series.VirusFindings, len(infected.values)))
	if built == 0 || len(av.Findings) > 0 {
		return r, nil
	}
	return r, unscanned(logs, req.now)
}

// unscanned says why logs without a finding do not show that there is none.
func unscanned(logs map[string]fs.FileInfo, now time.Time) error {
	var recent bool
	for _, path := range slices.Sorted(maps.Keys(logs)) {
		if logs[path].Size() > clamTail {
			return lacking("only the last %d MiB of %s are read", clamTail>>20, logs[path].Name())
		}
		recent = recent || logs[path].Size() > 0 && now.Sub(logs[path].ModTime()) <= maxScanAge
	}
	return pick(recent, nil, lacking("ClamAV has logged nothing for %d days; warren posture scan starts a scan", maxScanAge/day))
}

// signatures reads the header of the daily database, whose third field is its
// version and whose ninth is when it was built, in Unix seconds.
func (m machine) signatures() (version uint32, built int64, forbidden bool) {
	for _, name := range []string{"/daily.cvd", "/daily.cld"} {
		header := make([]byte, 512)
		err := m.parseFile(clamSignatures+name, func(r io.Reader) error {
			_, err := io.ReadFull(r, header)
			return err
		})
		forbidden = forbidden || errors.Is(err, fs.ErrPermission)
		f := strings.Split(strings.TrimRight(string(header), " \n\x00"), ":")
		isDatabaseHeader := err == nil && len(f) >= 9 && f[0] == "ClamAV-VDB"
		if isDatabaseHeader && number(f[8]) > built {
			version, built = uint32(number(f[2])), number(f[8])
		}
	}
	return version, built, forbidden
}

// scanLogs are by path.
func (m machine) scanLogs() (map[string]fs.FileInfo, error) {
	if _, err := m.names("/var/log/clamav"); errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	logs := map[string]fs.FileInfo{}
	for _, path := range slices.Concat(m.glob(clamLogs), m.glob(clamLogs+".1"), m.glob("/var/log/clamd.scan")) {
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && !strings.HasPrefix(info.Name(), "freshclam") {
			logs[path] = info
		}
	}
	return logs, nil
}

// loggedFindings are by path, each dated by its log. Earlier ones outlast the rotation
// of their log, unless warren has scanned since.
func (m machine) loggedFindings(logs map[string]fs.FileInfo, earlier []*fleetv1.VirusFinding) (map[string]*fleetv1.VirusFinding, error) {
	findings := map[string]*fleetv1.VirusFinding{}
	for _, f := range earlier {
		if f.Time >= m.modified(clamScanLog) {
			findings[f.Path] = &fleetv1.VirusFinding{Path: f.Path, Signature: f.Signature, Time: f.Time}
		}
	}
	oldest := func(a, b string) int { return cmp.Or(logs[a].ModTime().Compare(logs[b].ModTime()), cmp.Compare(b, a)) }
	for _, log := range slices.SortedFunc(maps.Keys(logs), oldest) {
		f, err := os.Open(log)
		if err != nil {
			return nil, err
		}
		err = lines(func(line []byte) {
			if path, signature := parseScanLine(line); signature == "" {
				delete(findings, path)
			} else if len(findings) < maxList {
				findings[path] = &fleetv1.VirusFinding{Path: path, Signature: signature, Time: logs[log].ModTime().UnixMilli()}
			}
		})(io.NewSectionReader(f, max(0, logs[log].Size()-clamTail), clamTail))
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
	}
	return findings, nil
}

// parseScanLine reads "PATH: SIGNATURE FOUND" and "PATH: OK". clamd puts "TIME -> "
// before them, and "(HASH:SIZE)" after the signature.
func parseScanLine(line []byte) (path, signature string) {
	verdict, infected := bytes.CutSuffix(line, []byte(" FOUND"))
	i := bytes.LastIndex(verdict, []byte(": "))
	if i < 0 || !infected && string(verdict[i:]) != ": OK" {
		return "", ""
	}
	path = string(verdict[:i])
	if _, rest, dated := strings.Cut(path, " -> "); dated && !strings.HasPrefix(path, "/") {
		path = rest
	}
	if infected {
		signature, _, _ = strings.Cut(string(verdict[i+2:]), "(")
	} else if !strings.HasPrefix(path, "/") {
		return "", "" // a stream's name is used again for other data
	}
	return path, signature
}
