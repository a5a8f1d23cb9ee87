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
	// The ClamAV daemon uses the first socket on Debian, and the second on Red Hat's systems.
	clamSocket     = "/run/clamav/clamd.ctl"
	clamScanSocket = "/run/clamd.scan/clamd.sock"
	// clamScanLog is overwritten by each scan that warren starts.
	clamScanLog = "/var/log/clamav/warren.log"
	// clamTailBytes is how much is read from the end of each log.
	clamTailBytes = 8 << 20
	maxFindings   = 100
	// maxScanAge is how long a scan without findings counts as evidence that the machine is clean.
	maxScanAge = 30 * day
)

// withProtectionGauge wraps the reader of a virus scanner, and adds the gauge for real-time
// protection. A machine without a scanner gets the gauge too, since uninstalling a scanner turns
// protection off.
func withProtectionGauge(read readFunc) readFunc {
	return func(ctx context.Context, req readRequest) (reading, error) {
		r, err := read(ctx, req)
		if r.Part.Inventory != nil {
			r.Gauges = append(r.Gauges, boolGauge(series.VirusProtection, "", r.Part.GetAntivirus().GetRunning()))
		}
		return r, err
	}
}

// readAntivirus reads ClamAV's signatures and logs; it starts no scan. While an infected file
// exists, its finding is reported until a later scan clears it. If the file is gone, the finding is
// reported for a day, so that somebody learns of files that were moved to quarantine.
func (m machine) readAntivirus(ctx context.Context, req readRequest) (reading, error) {
	infected := newFactSet("virus")
	if m.command(ctx, "clamscan") == nil && m.command(ctx, "clamd") == nil {
		return newReading(&fleetv1.Inventory{}, infected), nil
	}

	av := &fleetv1.Antivirus{Name: "ClamAV", Running: m.hasFile(clamSocket) || m.hasFile(clamScanSocket)}
	r := newReading(&fleetv1.Inventory{Antivirus: av})

	// If the signatures are missing, their age keeps growing. It counts from the last known
	// signatures, or else from the first reading.
	r.SavedTimes = map[string]time.Time{clamSignatures: cmp.Or(req.last.SavedTimes[clamSignatures], req.now)}
	version, builtAt, isDenied := m.readSignatureHeader()
	if builtAt > 0 {
		av.SignaturesVersion = version
		av.SignaturesTime = builtAt * 1000
		r.SavedTimes[clamSignatures] = time.Unix(builtAt, 0)
	}
	if builtAt > 0 || !isDenied {
		r.Gauges = append(r.Gauges, gauge{Name: series.VirusSignaturesAge, Time: r.SavedTimes[clamSignatures]})
	}

	logs, err := m.findScanLogs()
	var logged map[string]*fleetv1.VirusFinding
	if err == nil {
		logged, err = m.readLoggedFindings(logs, req.last.Part.GetAntivirus().GetFindings())
	}
	if err != nil {
		// If access to the logs is denied, still report the scanner and its signatures.
		return ifElse(causeOf(err) == causeDenied, r, reading{}), err
	}

	for _, path := range slices.Sorted(maps.Keys(logged)) {
		f := logged[path]
		key := sanitiseText(f.Signature + " " + path)
		firstSeen := cmp.Or(req.last.SavedTimes[key], time.UnixMilli(f.Time))
		r.SavedTimes[key], f.Time = firstSeen, firstSeen.UnixMilli()
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && req.now.Sub(firstSeen) >= recentPeriod {
			continue
		}

		infected.values[path] = f.Signature
		if len(av.Findings) < maxFindings {
			av.Findings = append(av.Findings, f)
		}
	}

	r.facts = []factSet{infected}
	r.Gauges = append(r.Gauges, countGauge(series.VirusFindings, len(infected.values)))
	// The logs need to prove that the machine is clean only if it has signatures and no findings.
	if builtAt == 0 || len(av.Findings) > 0 {
		return r, nil
	}
	return r, checkScanEvidence(logs, req.now)
}

// checkScanEvidence returns an error if logs without a finding do not prove that the machine is
// clean: one of them is too long to be read in full, or none is recent.
func checkScanEvidence(logs map[string]fs.FileInfo, now time.Time) error {
	var hasRecentLog bool
	for _, path := range slices.Sorted(maps.Keys(logs)) {
		if logs[path].Size() > clamTailBytes {
			return unsupportedErrorf("only the last %d MiB of %s are read", clamTailBytes>>20, logs[path].Name())
		}
		hasRecentLog = hasRecentLog || logs[path].Size() > 0 && now.Sub(logs[path].ModTime()) <= maxScanAge
	}
	return ifElse(hasRecentLog, nil, unsupportedErrorf("ClamAV has logged nothing for %d days; warren posture scan starts a scan", maxScanAge/day))
}

// readSignatureHeader returns the version and the build time, in Unix seconds, of the newest daily
// signature database. They are the third and the ninth field of its header. isDenied is true if the
// node may not read one of the database files.
func (m machine) readSignatureHeader() (version uint32, builtAt int64, isDenied bool) {
	for _, name := range []string{"/daily.cvd", "/daily.cld"} {
		header := make([]byte, 512)
		err := m.parseFile(clamSignatures+name, func(r io.Reader) error {
			_, err := io.ReadFull(r, header)
			return err
		})
		isDenied = isDenied || errors.Is(err, fs.ErrPermission)

		fields := strings.Split(strings.TrimRight(string(header), " \n\x00"), ":")
		isDatabaseHeader := err == nil && len(fields) >= 9 && fields[0] == "ClamAV-VDB"
		if isDatabaseHeader && parseNumber(fields[8]) > builtAt {
			version, builtAt = uint32(parseNumber(fields[2])), parseNumber(fields[8])
		}
	}
	return version, builtAt, isDenied
}

// findScanLogs returns ClamAV's logs by path.
func (m machine) findScanLogs() (map[string]fs.FileInfo, error) {
	if _, err := m.listFolder("/var/log/clamav"); errors.Is(err, fs.ErrPermission) {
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

// readLoggedFindings returns the findings by path, each dated by the modification time of its log.
// The earlier findings are kept even if their log has been rotated away, unless warren has run a
// scan since.
func (m machine) readLoggedFindings(logs map[string]fs.FileInfo, earlier []*fleetv1.VirusFinding) (map[string]*fleetv1.VirusFinding, error) {
	findings := map[string]*fleetv1.VirusFinding{}
	for _, f := range earlier {
		if f.Time >= m.newestModTime(clamScanLog) {
			findings[f.Path] = &fleetv1.VirusFinding{Path: f.Path, Signature: f.Signature, Time: f.Time}
		}
	}

	// Go through the logs in order of time, so that a later "OK" clears an earlier finding.
	oldestFirst := func(a, b string) int { return cmp.Or(logs[a].ModTime().Compare(logs[b].ModTime()), cmp.Compare(b, a)) }
	for _, log := range slices.SortedFunc(maps.Keys(logs), oldestFirst) {
		f, err := os.Open(log)
		if err != nil {
			return nil, err
		}
		err = lineParser(func(line []byte) {
			// A clean result clears the file's finding. An unrelated line has an empty path, and
			// clears nothing.
			if path, signature := parseScanLine(line); signature == "" {
				delete(findings, path)
			} else if len(findings) < maxListLength {
				findings[path] = &fleetv1.VirusFinding{Path: path, Signature: signature, Time: logs[log].ModTime().UnixMilli()}
			}
		})(io.NewSectionReader(f, max(0, logs[log].Size()-clamTailBytes), clamTailBytes))
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
	}

	return findings, nil
}

// parseScanLine parses "PATH: SIGNATURE FOUND" and "PATH: OK". The signature is empty for a clean
// file, and both results are empty for any other line. clamd puts "TIME -> " before the path, and
// "(HASH:SIZE)" after the signature.
func parseScanLine(line []byte) (path, signature string) {
	verdict, infected := bytes.CutSuffix(line, []byte(" FOUND"))
	i := bytes.LastIndex(verdict, []byte(": "))
	if i < 0 || !infected && string(verdict[i:]) != ": OK" {
		return "", ""
	}

	path = string(verdict[:i])
	if _, rest, hasTime := strings.Cut(path, " -> "); hasTime && !strings.HasPrefix(path, "/") {
		path = rest
	}
	if infected {
		signature, _, _ = strings.Cut(string(verdict[i+2:]), "(")
	} else if !strings.HasPrefix(path, "/") {
		return "", "" // a stream's name is reused for other data, so its "OK" clears nothing
	}
	return path, signature
}
