package inventory

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"warren/fleet/posture"
)

// aptSource is one suite of one server.
//
// apt keeps no record of a successful fetch: it sets a list's modification time to the server's
// date, and does not rewrite an unchanged list. The only trace of a fetch is the signature check.
// For that, apt hands the file to its sandbox, which updates the file's change time (ctime).
type aptSource struct {
	packageSource
	// published is the server's date for the list, in Unix milliseconds. An unsigned source has no
	// signature check, so fetched is set to this date too, as the earliest possible time of the
	// last fetch.
	published int64
	signed    bool
}

// configuredSources asks apt for its sources. The lists on disk would be misleading, since apt
// keeps the lists of removed sources for as long as any source fails.
func (a apt) configuredSources(ctx context.Context) (all []aptSource, err error) {
	err = a.runProgram(ctx, lineParser(func(line []byte) {
		// The fields are those of the --format option below.
		fields := strings.Split(string(line), "\t")
		if len(fields) != 4 || strings.HasPrefix(fields[0], "cdrom:") {
			return
		}

		// The index's file name ends with its METAKEY, with underscores for slashes. The part
		// before that is also the prefix of the release file.
		s := readAptSource(fields[0]+" "+fields[1], strings.TrimSuffix(fields[3], strings.ReplaceAll(fields[2], "/", "_")), fields[3])
		s.security = s.security || isSecuritySuite(fields[1])
		if !slices.ContainsFunc(all, func(other aptSource) bool { return other.name == s.name }) {
			all = append(all, s)
		}
	}), "apt-get", "indextargets", "--no-release-info", "--format", "$(SITE)\t$(RELEASE)\t$(METAKEY)\t$(FILENAME)", "Created-By: Packages") // SITE leaves out the password
	return all, err
}

func isSecuritySuite(name string) bool { return strings.Contains(strings.ToLower(name), "-security") }

// readAptSource describes a source from its release file, whose path begins with prefix. A source
// without a release file is dated by its package index.
func readAptSource(name, prefix, indexPath string) aptSource {
	s := aptSource{packageSource: packageSource{name: name}}
	for _, path := range []string{prefix + "InRelease", prefix + "Release", indexPath, indexPath + ".lz4", indexPath + ".gz"} {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}

		s.published, s.fetched = info.ModTime().UnixMilli(), info.ModTime().UnixMilli()
		if _, err := os.Stat(path + ".gpg"); err == nil || path == prefix+"InRelease" {
			s.signed, s.fetched = true, changeTime(info).UnixMilli()
		}
		if strings.HasSuffix(path, "Release") {
			s.readRelease(path)
		}
		break
	}
	return s
}

// readRelease reads the fields at the start of a release file, before the checksums. It leaves s
// unchanged if the file cannot be opened.
func (s *aptSource) readRelease(path string) {
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()

	data, _ := io.ReadAll(io.LimitReader(f, 4<<10))
	field := func(key string) string { return findSetting(string(data), key, ":") }
	s.security = isSecuritySuite(field("Label") + " " + field("Suite") + " " + field("Codename"))

	// A proxy may give an old list a new date. If the list has expired, use the date inside it.
	const layout = "Mon, 2 Jan 2006 15:04:05 MST"
	validUntil, err := time.Parse(layout, field("Valid-Until"))
	if date, dateErr := time.Parse(layout, field("Date")); err == nil && dateErr == nil && time.Now().After(validUntil) {
		s.published = min(s.published, date.UnixMilli())
	}
}

// sourcesForListAge returns the sources whose times show how old the package lists are.
func sourcesForListAge(all []aptSource) (out []packageSource) {
	var newestSecurity aptSource
	for _, s := range all {
		if s.security && s.published > newestSecurity.published {
			newestSecurity = s
		}
	}

	for _, s := range all {
		// An unsigned source has only the server's date, which says nothing if the suite never
		// changes, as with a release's main suite. So such a source is used only if it is a
		// security suite, or if no security suite has a date.
		if s.signed || s.security || !newestSecurity.security {
			out = append(out, s.packageSource)
		}
	}

	// Security suites change all the time. If none has changed for a week, a mirror is stuck or the
	// release is no longer supported. The lists then count as old, even though fetching works.
	if newestSecurity.fetched-newestSecurity.published > posture.MaxListAge.Milliseconds() {
		out = append(out, packageSource{name: newestSecurity.name, fetched: newestSecurity.published})
	}
	return out
}
