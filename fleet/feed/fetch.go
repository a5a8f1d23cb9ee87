package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/vulnerability"
	"warren/internal/retry"
	"warren/internal/safetext"
	"warren/internal/webproxy"
)

const (
	// checkInterval is how often the Fetcher checks whether a feed is due.
	checkInterval = 2 * time.Second
	// fetchInterval is the time between two fetches of a feed, and retryDelay is the time after a
	// failed download.
	fetchInterval = 24 * time.Hour
	retryDelay    = time.Hour
	// monthsKept is how many months of Microsoft's feed are fetched. Updates are cumulative, so
	// older months would add findings only for a machine that has gone without updates for even
	// longer.
	monthsKept = 48
	// monthsRefetched is how many recent months are downloaded again on every fetch if Microsoft's
	// index does not say when they were revised.
	monthsRefetched = 3
)

// Fetcher downloads the feeds that the mesh needs, as long as the feed settings enable fetching. It
// runs on the leader.
type Fetcher struct {
	Store *Store
	// InUse returns the names of the feeds for the operating systems that the mesh's machines run.
	InUse func() []string
	// Proxy may be nil.
	Proxy *webproxy.Proxy
	// Loopback is set on a node that contacts no other machine.
	Loopback bool
}

// Run fetches each feed when it is due, until ctx ends.
func (f Fetcher) Run(ctx context.Context) error {
	for retry.Pause(ctx, checkInterval) {
		if !f.currentSettings().GetFetch() {
			continue
		}
		// The small feeds come first.
		for _, feed := range slices.Concat([]string{vulnerability.KEV, vulnerability.EPSS}, f.InUse()) {
			if settings := f.currentSettings(); settings.GetFetch() && isDue(f.Store.lastAttempt(feed), settings, time.Now()) {
				f.fetchFeed(ctx, feed, settings)
			}
		}
	}
	return nil
}

func (f Fetcher) currentSettings() *fleetv1.FeedSettings { return SettingsOf(f.Store.cfg.Roster()) }

// isDue reports whether a feed should be fetched: because the settings have changed since the last
// attempt, or because the time for the next attempt has come. last is nil if there has been no
// attempt.
func isDue(last *fleetv1.FeedAttempt, settings *fleetv1.FeedSettings, now time.Time) bool {
	wait := time.UnixMilli(last.GetNext()).Sub(now)
	clockWentBack := wait > fetchInterval+clockSlack
	// Both GetSettings and GetSigned are times at which settings were signed, and so identify a
	// version of the settings.
	return last.GetSettings() != settings.GetSigned() || wait <= 0 || clockWentBack
}

// fetchFeed downloads and stores one feed, and records the attempt. It stops early if the settings
// change.
func (f Fetcher) fetchFeed(ctx context.Context, feed string, settings *fleetv1.FeedSettings) {
	d := newDownloader(f.dial, f.Store.filePath(downloadFile), func() bool { return f.currentSettings().GetSigned() == settings.GetSigned() })
	defer d.client.CloseIdleConnections()

	var err error
	if feed == vulnerability.MSRC {
		err = f.fetchMonths(ctx, d, settings.GetMirror())
	} else {
		err = f.fetchFile(ctx, d, feed, feedURLs(feed, settings.GetMirror()))
	}
	if ctx.Err() != nil {
		return
	}
	// A mirror need not have the EPSS scores.
	if feed == vulnerability.EPSS && settings.GetMirror() != "" && errors.Is(err, errMissing) {
		err = nil
	}

	now := time.Now()
	// The attempt's time must exceed that of the previous attempt, because the other controllers
	// copy only a later attempt.
	attempt := &fleetv1.FeedAttempt{
		Feed: feed, Time: max(now.UnixMilli(), f.Store.lastAttempt(feed).GetTime()+1), Next: now.Add(fetchInterval).UnixMilli(), Settings: settings.GetSigned(),
	}
	if err != nil {
		attempt.Error = fmt.Sprintf("%.400s", safetext.Line(errorMessage(err)))
		f.Store.cfg.Log.Warn("a feed was not fetched", "name", feed, "err", err)
	}
	if _, isDownloadError := errors.AsType[downloadError](err); isDownloadError {
		attempt.Next = now.Add(retryDelay).UnixMilli()
	}
	f.Store.recordAttempt(attempt)
}

// feedURLs returns the URLs to try for a feed that consists of one file. A mirror uses the
// publisher's file names, and may keep the OSV files in a folder named osv.
func feedURLs(feed, mirror string) []string {
	var publisher, name string
	switch feed {
	case vulnerability.KEV:
		publisher = "https://www.cisa.gov/sites/default/files/feeds"
		name = "/known_exploited_vulnerabilities.json"
		// CISA's site blocks many hosting networks, so fall back to its repository on GitHub.
		if mirror == "" {
			return []string{publisher + name, "https://raw.githubusercontent.com/cisagov/kev-data/main" + name}
		}
	case vulnerability.EPSS:
		publisher = "https://epss.empiricalsecurity.com"
		name = "/epss_scores-current.csv.gz"
	default:
		ecosystem := map[string]string{vulnerability.Debian: "Debian", vulnerability.Ubuntu: "Ubuntu", vulnerability.AlmaLinux: "AlmaLinux"}[feed]
		publisher = "https://osv-vulnerabilities.storage.googleapis.com"
		name = "/" + ecosystem + "/all.zip"
		if mirror != "" {
			return []string{mirror + "/osv" + name, mirror + name}
		}
	}
	return []string{cmp.Or(mirror, publisher) + name}
}

// fetchParts tries the URLs in order, and returns the parts of the first usable file. If all URLs
// fail, it returns the first error other than errMissing, or else errMissing.
func fetchParts(ctx context.Context, d *downloader, feed string, urls []string) (parts []*fleetv1.FeedPart, failure error) {
	for _, url := range urls {
		err := d.download(ctx, url, feed, func(source Source) (err error) {
			if parts, err = Reduce(ctx, source); err != nil {
				return fmt.Errorf("the download was not used: %w", err)
			}
			return nil
		})
		if err == nil {
			return parts, nil
		}
		if failure == nil || errors.Is(failure, errMissing) {
			failure = err
		}
	}
	return nil, failure
}

// fetchFile downloads a file from one of the URLs, and stores its parts. If the store refuses a
// part, fetchFile goes on with the others, and returns the first error.
func (f Fetcher) fetchFile(ctx context.Context, d *downloader, feed string, urls []string) error {
	parts, err := fetchParts(ctx, d, feed, urls)
	if err != nil {
		return err
	}

	parts = slices.DeleteFunc(parts, func(part *fleetv1.FeedPart) bool { return part.GetHeader().GetFeed() != feed })
	if len(parts) == 0 {
		return errors.New("the download is another feed")
	}

	for _, part := range parts {
		_, putErr := f.Store.Put(part, false, time.Now())
		err = cmp.Or(err, putErr)
	}
	return err
}

// fetchMonths downloads and stores the months of Microsoft's feed that are missing or have been
// revised, the newest first. It counts back through the calendar instead of following Microsoft's
// index, which sometimes lacks a month.
func (f Fetcher) fetchMonths(ctx context.Context, d *downloader, mirror string) (failure error) {
	const publisher = "https://api.msrc.microsoft.com/cvrf/v3.0"
	indexURL := publisher + "/updates"
	monthURL := func(id string) string { return publisher + "/cvrf/" + id }
	if mirror != "" {
		indexURL = mirror + "/msrc/updates.json"
		monthURL = func(id string) string { return mirror + "/msrc/" + id + ".xml" }
	}
	revisedAt := fetchRevisionTimes(ctx, d, indexURL)

	now := time.Now().UTC()
	hasAnyMonth := false
	for monthsAgo := range monthsKept {
		month := time.Date(now.Year(), now.Month()-time.Month(monthsAgo), 1, 0, 0, 0, 0, time.UTC)
		id := month.Format(monthIDLayout)
		stored := f.Store.storedHeader(vulnerability.MSRC, month.Format(vulnerability.MonthLayout))
		hasAnyMonth = hasAnyMonth || stored != nil
		isOutdated := stored == nil || revisedAt[id] > stored.GetAsOf() || revisedAt[id] == 0 && monthsAgo < monthsRefetched
		if !isOutdated {
			continue
		}

		err := f.fetchFile(ctx, d, vulnerability.MSRC, []string{monthURL(id)})
		_, isUnreachable := errors.AsType[downloadError](err)
		switch {
		case err == nil:
			hasAnyMonth = true
		// A month that the server lacks, or that has no vulnerability of Windows, is no failure.
		case errors.Is(err, errMissing), errors.Is(err, ErrNoWindows):
		case isUnreachable:
			return fmt.Errorf("%s: %w", id, err)
		default:
			failure = cmp.Or(failure, fmt.Errorf("%s: %s", id, errorMessage(err)))
		}
	}

	if !hasAnyMonth {
		return cmp.Or(failure, error(downloadError{errors.New("the server has none of the last months")}))
	}
	return failure
}

// fetchRevisionTimes downloads Microsoft's index of months. It returns a map from a month's ID to
// the time of its last revision in Unix milliseconds, or nil if the index cannot be read.
func fetchRevisionTimes(ctx context.Context, d *downloader, url string) map[string]int64 {
	var index struct {
		Months []struct {
			ID      string `json:"ID"`
			Revised string `json:"CurrentReleaseDate"`
		} `json:"value"`
	}
	err := d.download(ctx, url, monthIndexFeed, func(source Source) error {
		text, err := readText(source, false)
		if err != nil {
			return err
		}
		return decodeJSON(text, &index)
	})
	if err != nil {
		return nil
	}

	revisedAt := map[string]int64{}
	for _, month := range index.Months {
		revisedAt[month.ID] = max(parseDate(month.Revised).UnixMilli(), 0)
	}
	return revisedAt
}
