package feed

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"warren/fleet/vulnerability"

	fleetv1 "warren/api/warren/fleet/v1"
)

// osvRelease names a part of a distribution's feed.
type osvRelease struct{ feed, release string }

// osvPart is a part that is being built.
type osvPart struct {
	index   vulnerability.IndexBuilder
	records uint32
	date    newestDate
	// isTracked is true if the distribution's own record of some CVE names the release.
	isTracked bool
	// announced has the packages that announcements name.
	announced map[string]bool
}

// osvReducer builds the parts of one zip.
type osvReducer struct {
	parts map[osvRelease]*osvPart
	// records counts them by feed.
	records map[string]uint32
	// tracked has the CVEs that have a record of their own, by feed.
	tracked map[string]map[string]bool
	date    newestDate
	// size is that of all indexes.
	size int
}

// maxReleases bounds the parts of one zip.
const maxReleases = 200

func reduceOSV(ctx context.Context, source Source) ([]*fleetv1.FeedPart, error) {
	files, err := listRecords(source)
	if err != nil {
		return nil, err
	}

	r := &osvReducer{
		parts: map[osvRelease]*osvPart{}, records: map[string]uint32{}, tracked: map[string]map[string]bool{}, date: newestDate{now: source.Now},
	}
	var buffer bytes.Buffer
	for i, file := range files {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if source.Progress != nil {
			source.Progress(i, len(files))
		}

		record, err := readRecord(file, &buffer)
		if err == nil {
			err = r.addRecord(record)
		}
		if err != nil {
			return nil, fmt.Errorf("its record %.80q cannot be used: %w", file.Name, err)
		}
	}
	return r.finish()
}

// listRecords returns the JSON files of a zip, if that is within the limits.
func listRecords(source Source) (files []*zip.File, _ error) {
	if source.Size > MaxArchive {
		return nil, fmt.Errorf("it has over %d GiB", MaxArchive>>30)
	}
	archive, err := zip.NewReader(source, source.Size)
	if err != nil {
		return nil, describeDamage(err)
	}

	var unpacked uint64
	for _, file := range archive.File {
		isRecord := strings.HasSuffix(file.Name, ".json") && !strings.HasPrefix(path.Base(file.Name), ".") // macOS adds "._NAME"
		if !isRecord {
			continue
		}
		if file.UncompressedSize64 > MaxText {
			return nil, fmt.Errorf("its record %.80q has over %d MiB", file.Name, MaxText>>20)
		}
		unpacked += file.UncompressedSize64
		files = append(files, file)
	}

	if unpacked > maxUnpacked {
		return nil, fmt.Errorf("its records have over %d GiB", maxUnpacked>>30)
	}
	return files, nil
}

// readRecord decodes a file with the help of a buffer. Package zip checks the file's size and checksum.
func readRecord(file *zip.File, buffer *bytes.Buffer) (*osvRecord, error) {
	content, err := file.Open()
	if err != nil {
		return nil, err
	}
	defer content.Close()

	buffer.Reset()
	buffer.Grow(int(file.UncompressedSize64) + bytes.MinRead)
	if _, err := io.Copy(buffer, content); err != nil {
		return nil, describeDamage(err)
	}

	record := &osvRecord{}
	if err := decodeJSON(bytes.TrimPrefix(buffer.Bytes(), []byte("\ufeff")), record); err != nil {
		return nil, describeDamage(err)
	}
	return record, nil
}

func (r *osvReducer) addRecord(record *osvRecord) error {
	cves, advisory := record.identify()
	releases := map[osvRelease]bool{}
	feeds := map[string]bool{}
	for i := range record.Affected {
		affected := &record.Affected[i]
		release, flags := parseEcosystem(affected.Package.Ecosystem)
		if release.feed == "" {
			continue
		}
		feeds[release.feed] = true
		if len(cves) == 0 {
			continue
		}

		part := r.partOf(release)
		if !releases[release] {
			part.records++
			part.date.add(record.Modified)
			part.date.add(record.Published)
		}
		releases[release] = true
		if advisory == "" {
			part.isTracked = true
		} else {
			part.announced[affected.Package.Name] = true
		}

		template := vulnerability.Entry{Advisory: advisory, Urgency: record.urgencyOf(affected), Flags: flags}
		if affected.Specific.Urgency == "unimportant" {
			template.Flags |= vulnerability.Unimportant
		}
		if err := r.addEntries(part, affected, template, cves, record.modules(release.feed)); err != nil {
			return err
		}
	}

	for feed := range feeds {
		r.records[feed]++
		r.date.add(record.Modified)
		r.date.add(record.Published)
	}
	if len(cves) > 0 && advisory == "" {
		r.noteOwnRecord(record.ID, cves[0], feeds)
	}
	return nil
}

func (r *osvReducer) partOf(release osvRelease) *osvPart {
	if r.parts[release] == nil {
		r.parts[release] = &osvPart{date: newestDate{now: r.date.now}, announced: map[string]bool{}}
	}
	return r.parts[release]
}

// noteOwnRecord notes that the feeds whose releases a record names have tracked a CVE. So has the feed that
// its ID names, since the CVE may affect none of its releases.
func (r *osvReducer) noteOwnRecord(id, cve string, feeds map[string]bool) {
	for _, feed := range []string{vulnerability.Debian, vulnerability.Ubuntu} {
		if !feeds[feed] && !strings.HasPrefix(id, strings.ToUpper(feed)+"-") {
			continue
		}
		if r.tracked[feed] == nil {
			r.tracked[feed] = map[string]bool{}
		}
		r.tracked[feed][cve] = true
	}
}

// addEntries adds an entry for each of a package's ranges, CVEs and modules.
func (r *osvReducer) addEntries(part *osvPart, affected *osvAffected, template vulnerability.Entry, cves, modules []string) error {
	name := affected.Package.Name
	for _, entry := range affected.ranges(template) {
		if max(len(name), len(entry.Introduced), len(entry.Fixed), len(entry.LastAffected)) > maxWord {
			return fmt.Errorf("it has a name or a version of over %d bytes", maxWord)
		}

		for _, module := range modules {
			before := part.index.Size()
			entry.Module = module
			for _, cve := range cves {
				entry.CVE = cve
				part.index.Add(name, entry)
			}
			r.size += part.index.Size() - before
			if r.size > maxIndexes || len(r.parts) > maxReleases {
				return fmt.Errorf("with it the indexes have over %d MiB or %d releases", maxIndexes>>20, maxReleases)
			}
		}
	}
	return nil
}

func (r *osvReducer) finish() (parts []*fleetv1.FeedPart, _ error) {
	if len(r.parts) == 0 {
		return nil, errors.New("it has no advisories for Debian, Ubuntu or AlmaLinux")
	}

	byName := func(a, b osvRelease) int {
		return cmp.Or(cmp.Compare(a.feed, b.feed), cmp.Compare(a.release, b.release))
	}
	for _, release := range slices.SortedFunc(maps.Keys(r.parts), byName) {
		// An announcement has one list of CVEs for all its releases and packages. So the tracker decides, unless it
		// has dropped the release.
		built := r.parts[release]
		if built.isTracked {
			for name := range built.announced {
				built.index.DropUnconfirmed(name, r.tracked[release.feed])
			}
		}

		header := &fleetv1.FeedPartHeader{
			Feed: release.feed, Release: release.release, AsOf: r.date.newest, NewestRecord: built.date.newest,
			Records: built.records, FeedRecords: r.records[release.feed],
		}
		part, err := newPart(header, built.index.Index())
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
		delete(r.parts, release) // so that its memory can be freed
	}
	return parts, nil
}

// parseEcosystem reads "Debian:12", "AlmaLinux:9", "Ubuntu:22.04:LTS" and "Ubuntu:Pro:22.04:LTS". The
// release is zero for any other, such as Ubuntu's for FIPS, whose ranges do not apply to ordinary machines.
func parseEcosystem(ecosystem string) (osvRelease, vulnerability.Flags) {
	distribution, release, _ := strings.Cut(ecosystem, ":")
	release = strings.TrimSuffix(release, ":LTS")
	release, isPro := strings.CutPrefix(release, "Pro:")

	feed := strings.ToLower(distribution)
	isKnown := slices.Contains([]string{vulnerability.Debian, vulnerability.Ubuntu, vulnerability.AlmaLinux}, feed)
	switch {
	case !isKnown || !isRelease(release):
		return osvRelease{}, 0
	case isPro:
		return osvRelease{feed, release}, vulnerability.Subscription
	}
	return osvRelease{feed, release}, 0
}
