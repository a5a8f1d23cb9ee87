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

// osvRelease identifies one release of a distribution, and so one part of its feed.
type osvRelease struct{ feed, release string }

// osvPart is the part for one release while it is being built.
type osvPart struct {
	index   vulnerability.IndexBuilder
	records uint32
	date    newestDate
	// isTracked is true if some tracker record names the release.
	isTracked bool
	// announcedPackages is the set of packages that advisories name.
	announcedPackages map[string]bool
}

// osvReducer builds the parts from one zip of OSV records.
//
// There are two kinds of record. A tracker record is a distribution's own record of one CVE. An
// advisory announces a security update, which may fix several CVEs.
type osvReducer struct {
	parts map[osvRelease]*osvPart
	// recordsByFeed counts the records of each feed.
	recordsByFeed map[string]uint32
	// trackedCVEs maps a feed to the set of CVEs for which it has a tracker record.
	trackedCVEs map[string]map[string]bool
	date        newestDate
	// indexSize is the size of all indexes together, in bytes.
	indexSize int
}

// maxReleases is the maximum number of parts from one zip.
const maxReleases = 200

// reduceOSV builds a part for each release that a zip of OSV records covers.
func reduceOSV(ctx context.Context, source Source) ([]*fleetv1.FeedPart, error) {
	files, err := listRecords(source)
	if err != nil {
		return nil, err
	}

	r := &osvReducer{
		parts: map[osvRelease]*osvPart{}, recordsByFeed: map[string]uint32{}, trackedCVEs: map[string]map[string]bool{}, date: newestDate{now: source.Now},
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
	return r.finishParts()
}

// listRecords returns the JSON files in a zip. It returns an error if the zip exceeds a size limit.
func listRecords(source Source) (files []*zip.File, _ error) {
	if source.Size > MaxArchive {
		return nil, fmt.Errorf("it has over %d GiB", MaxArchive>>30)
	}
	archive, err := zip.NewReader(source, source.Size)
	if err != nil {
		return nil, describeDamage(err)
	}

	var unpackedSize uint64
	for _, file := range archive.File {
		isRecord := strings.HasSuffix(file.Name, ".json") && !strings.HasPrefix(path.Base(file.Name), ".") // macOS adds "._NAME"
		if !isRecord {
			continue
		}
		if file.UncompressedSize64 > MaxText {
			return nil, fmt.Errorf("its record %.80q has over %d MiB", file.Name, MaxText>>20)
		}
		unpackedSize += file.UncompressedSize64
		files = append(files, file)
	}

	if unpackedSize > maxUnpacked {
		return nil, fmt.Errorf("its records have over %d GiB", maxUnpacked>>30)
	}
	return files, nil
}

// readRecord decodes one file of a zip, reusing buffer for its content. Package zip checks the
// file's size and checksum.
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

// addRecord adds a record to the part of each release that it affects.
func (r *osvReducer) addRecord(record *osvRecord) error {
	cves, advisory := record.cvesAndAdvisory()
	countedReleases := map[osvRelease]bool{}
	feeds := map[string]bool{}
	for i := range record.Affected {
		affected := &record.Affected[i]
		// Skip an ecosystem that warren does not use. A record without CVEs still counts towards
		// the size and the date of its feed, but adds no entries.
		release, flags := parseEcosystem(affected.Package.Ecosystem)
		if release.feed == "" {
			continue
		}
		feeds[release.feed] = true
		if len(cves) == 0 {
			continue
		}

		part := r.partFor(release)
		if !countedReleases[release] {
			part.records++
			part.date.add(record.Modified)
			part.date.add(record.Published)
		}
		countedReleases[release] = true
		if advisory == "" {
			part.isTracked = true
		} else {
			part.announcedPackages[affected.Package.Name] = true
		}

		template := vulnerability.Entry{Advisory: advisory, Urgency: record.urgencyOf(affected), Flags: flags}
		if affected.Specific.Urgency == "unimportant" {
			template.Flags |= vulnerability.Unimportant
		}
		if err := r.addEntries(part, affected, template, cves, record.moduleStreams(release.feed)); err != nil {
			return err
		}
	}

	for feed := range feeds {
		r.recordsByFeed[feed]++
		r.date.add(record.Modified)
		r.date.add(record.Published)
	}
	if len(cves) > 0 && advisory == "" {
		r.markTracked(record.ID, cves[0], feeds)
	}
	return nil
}

// partFor returns the part for a release, and creates it if necessary.
func (r *osvReducer) partFor(release osvRelease) *osvPart {
	if r.parts[release] == nil {
		r.parts[release] = &osvPart{date: newestDate{now: r.date.now}, announcedPackages: map[string]bool{}}
	}
	return r.parts[release]
}

// markTracked records that a CVE has a tracker record, which has the given ID and names releases of
// the given feeds. The CVE counts as tracked in those feeds. It also counts as tracked in the feed
// whose name begins the ID, since the CVE may affect none of that feed's releases.
func (r *osvReducer) markTracked(id, cve string, feeds map[string]bool) {
	for _, feed := range []string{vulnerability.Debian, vulnerability.Ubuntu} {
		if !feeds[feed] && !strings.HasPrefix(id, strings.ToUpper(feed)+"-") {
			continue
		}
		if r.trackedCVEs[feed] == nil {
			r.trackedCVEs[feed] = map[string]bool{}
		}
		r.trackedCVEs[feed][cve] = true
	}
}

// addEntries adds an entry for each combination of a package's version ranges, CVEs and modules.
func (r *osvReducer) addEntries(part *osvPart, affected *osvAffected, template vulnerability.Entry, cves, modules []string) error {
	name := affected.Package.Name
	for _, entry := range affected.rangeEntries(template) {
		if max(len(name), len(entry.Introduced), len(entry.Fixed), len(entry.LastAffected)) > maxNameLength {
			return fmt.Errorf("it has a name or a version of over %d bytes", maxNameLength)
		}

		for _, module := range modules {
			sizeBefore := part.index.Size()
			entry.Module = module
			for _, cve := range cves {
				entry.CVE = cve
				part.index.Add(name, entry)
			}
			r.indexSize += part.index.Size() - sizeBefore
			if r.indexSize > maxIndexes || len(r.parts) > maxReleases {
				return fmt.Errorf("with it the indexes have over %d MiB or %d releases", maxIndexes>>20, maxReleases)
			}
		}
	}
	return nil
}

// finishParts returns the encoded parts, sorted by feed and release.
func (r *osvReducer) finishParts() (parts []*fleetv1.FeedPart, _ error) {
	if len(r.parts) == 0 {
		return nil, errors.New("it has no advisories for Debian, Ubuntu or AlmaLinux")
	}

	byName := func(a, b osvRelease) int {
		return cmp.Or(cmp.Compare(a.feed, b.feed), cmp.Compare(a.release, b.release))
	}
	for _, release := range slices.SortedFunc(maps.Keys(r.parts), byName) {
		// An advisory has a single list of CVEs for all its releases and packages, so it can name
		// CVEs that do not affect a given package. The tracker records therefore decide, unless the
		// tracker has dropped the release.
		built := r.parts[release]
		if built.isTracked {
			for name := range built.announcedPackages {
				built.index.DropUnconfirmed(name, r.trackedCVEs[release.feed])
			}
		}

		header := &fleetv1.FeedPartHeader{
			Feed: release.feed, Release: release.release, AsOf: r.date.newest, NewestRecord: built.date.newest,
			Records: built.records, FeedRecords: r.recordsByFeed[release.feed],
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

// parseEcosystem parses an OSV ecosystem such as "Debian:12", "AlmaLinux:9", "Ubuntu:22.04:LTS" or
// "Ubuntu:Pro:22.04:LTS". It returns the zero release for any other kind, such as Ubuntu's FIPS
// ecosystems, whose version ranges do not apply to ordinary machines.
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
