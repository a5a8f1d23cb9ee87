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
// apt keeps no record of a successful fetch. It gives a list the server's date, and
// keeps a list that has not changed. Only where it checks a signature again does it
// leave a trace: it hands the file to its sandbox, which moves the time of change.
type aptSource struct {
	packageSource
	// published is the server's date. For a source without a signature it is also
	// fetched, which is then the earliest that the last fetch can have been.
	published int64
	signed    bool
}

// sources returns only the configured sources, since apt keeps the lists of removed sources for as
// long as any source fails.
func (a apt) sources(ctx context.Context) (all []aptSource, err error) {
	err = a.run(ctx, lines(func(line []byte) {
		f := strings.Split(string(line), "\t")
		if len(f) != 4 || strings.HasPrefix(f[0], "cdrom:") {
			return
		}
		s := readAptSource(f[0]+" "+f[1], strings.TrimSuffix(f[3], strings.ReplaceAll(f[2], "/", "_")), f[3])
		s.security = s.security || securitySuite(f[1])
		if !slices.ContainsFunc(all, func(other aptSource) bool { return other.name == s.name }) {
			all = append(all, s)
		}
	}), "apt-get", "indextargets", "--no-release-info", "--format", "$(SITE)\t$(RELEASE)\t$(METAKEY)\t$(FILENAME)", "Created-By: Packages") // SITE has no password
	return all, err
}

func securitySuite(name string) bool { return strings.Contains(strings.ToLower(name), "-security") }

// readAptSource reads the release file whose path begins with prefix. A source that
// has none is dated by its index of packages.
func readAptSource(name, prefix, index string) aptSource {
	s := aptSource{packageSource: packageSource{name: name}}
	for _, path := range []string{prefix + "InRelease", prefix + "Release", index, index + ".lz4", index + ".gz"} {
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

// readRelease reads the fields that come before the checksums. It leaves s as it is
// if the file cannot be opened.
func (s *aptSource) readRelease(path string) {
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	data, _ := io.ReadAll(io.LimitReader(f, 4<<10))
	field := func(key string) string { return setting(string(data), key, ":") }
	s.security = securitySuite(field("Label") + " " + field("Suite") + " " + field("Codename"))
	// A proxy may give an old list a new date, but the list tells when it has expired.
	const layout = "Mon, 2 Jan 2006 15:04:05 MST"
	until, err := time.Parse(layout, field("Valid-Until"))
	if date, dateErr := time.Parse(layout, field("Date")); err == nil && dateErr == nil && time.Now().After(until) {
		s.published = min(s.published, date.UnixMilli())
	}
}

// datable returns the sources by which the age of the lists can be told.
func datable(all []aptSource) (out []packageSource) {
	var newest aptSource
	for _, s := range all {
		if s.security && s.published > newest.published {
			newest = s
		}
	}
	for _, s := range all {
		// The server's date says nothing of a suite that never changes, as a release's.
		if s.signed || s.security || !newest.security {
			out = append(out, s.packageSource)
		}
	}
	// Security suites change all the time. If none has for a week, a mirror is stuck
	// or the release is no longer supported, however well the server answers.
	if newest.fetched-newest.published > posture.MaxListAge.Milliseconds() {
		out = append(out, packageSource{name: newest.name, fetched: newest.published})
	}
	return out
}
