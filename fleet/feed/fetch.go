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
	// lookEvery is how often the Fetcher looks whether a feed is due.
	lookEvery = 2 * time.Second
	// A feed is fetched every fetchEvery, and after retryAfter if it could not be downloaded.
	fetchEvery = 24 * time.Hour
	retryAfter = time.Hour
	// monthsKept is how many months of Microsoft's feed are fetched. Updates are cumulative, so older months
	// add findings only to a machine that has lacked updates for longer.
	monthsKept = 48
	// monthsRevised is how many months are fetched again each time if no index says which were revised.
	monthsRevised = 3
)

// Fetcher downloads the feeds that the mesh needs, while the settings say so. It runs on the leader.
type Fetcher struct {
	Store *Store
	// InUse returns the feeds of the systems that the mesh's machines run.
	InUse func() []string
	// Proxy may be nil.
	Proxy *webproxy.Proxy
	// Loopback is set on a node that contacts no other machine.
	Loopback bool
}

// Run fetches until ctx ends.
func (f Fetcher) Run(ctx context.Context) error {
	for retry.Pause(ctx, lookEvery) {
		if !f.settings().GetFetch() {
			continue
		}
		// The small feeds come first.
		for _, feed := range slices.Concat([]string{vulnerability.KEV, vulnerability.EPSS}, f.InUse()) {
			if settings := f.settings(); settings.GetFetch() && isDue(f.Store.attempt(feed), settings, time.Now()) {
				f.fetch(ctx, feed, settings)
			}
		}
	}
	return nil
}

func (f Fetcher) settings() *fleetv1.FeedSettings { return SettingsOf(f.Store.cfg.Roster()) }

// isDue reports whether a feed is to be fetched, after a last attempt that may be nil.
func isDue(last *fleetv1.FeedAttempt, settings *fleetv1.FeedSettings, now time.Time) bool {
	wait := time.UnixMilli(last.GetNext()).Sub(now)
	clockWentBack := wait > fetchEvery+clockSlack
	return last.GetSettings() != settings.GetSigned() || wait <= 0 || clockWentBack
}

// fetch downloads and stores one feed, and notes the attempt. It stops early if the settings change.
func (f Fetcher) fetch(ctx context.Context, feed string, settings *fleetv1.FeedSettings) {
	d := newDownloader(f.dial, f.Store.path(downloadFile), func() bool { return f.settings().GetSigned() == settings.GetSigned() })
	defer d.client.CloseIdleConnections()

	var err error
	if feed == vulnerability.MSRC {
		err = f.fetchMonths(ctx, d, settings.GetMirror())
	} else {
		err = f.fetchFile(ctx, d, feed, locate(feed, settings.GetMirror()))
	}
	if ctx.Err() != nil {
		return
	}
	if feed == vulnerability.EPSS && settings.GetMirror() != "" && errors.Is(err, errMissing) { // it is optional
		err = nil
	}

	now := time.Now()
	attempt := &fleetv1.FeedAttempt{
		Feed: feed, Time: max(now.UnixMilli(), f.Store.attempt(feed).GetTime()+1), Next: now.Add(fetchEvery).UnixMilli(), Settings: settings.GetSigned(),
	}
	if err != nil {
		attempt.Error = fmt.Sprintf("%.400s", safetext.Line(messageOf(err)))
		f.Store.cfg.Log.Warn("a feed was not fetched", "name", feed, "err", err)
	}
	if _, failed := errors.AsType[downloadError](err); failed {
		attempt.Next = now.Add(retryAfter).UnixMilli()
	}
	f.Store.noteAttempt(attempt)
}

// locate returns the URLs at which a feed of one file may be. A mirror has each publisher's file name,
// with or without the folder osv.
func locate(feed, mirror string) []string {
	var publisher, name string
	switch feed {
	case vulnerability.KEV:
		publisher = "https://www.cisa.gov/sites/default/files/feeds"
		name = "/known_exploited_vulnerabilities.json"
		if mirror == "" { // CISA's site refuses many hosting networks, and its repository does not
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

// fetchParts returns the parts of the file at the first of some URLs that has a usable one. Otherwise it
// returns the first failure that says more than that a file is missing.
func fetchParts(ctx context.Context, d *downloader, feed string, urls []string) (parts []*fleetv1.FeedPart, failure error) {
	for _, url := range urls {
		err := d.get(ctx, url, feed, func(source Source) (err error) {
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

// fetchFile stores every part of a file that it can, and returns the first failure.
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
		_, refusal := f.Store.Put(part, false, time.Now())
		err = cmp.Or(err, refusal)
	}
	return err
}

// fetchMonths stores the months of Microsoft's feed that are missing or were revised, the newest first.
// The months are counted and not taken from the index, which at times lacks one.
func (f Fetcher) fetchMonths(ctx context.Context, d *downloader, mirror string) (failure error) {
	const publisher = "https://api.msrc.microsoft.com/cvrf/v3.0"
	indexURL := publisher + "/updates"
	monthURL := func(id string) string { return publisher + "/cvrf/" + id }
	if mirror != "" {
		indexURL = mirror + "/msrc/updates.json"
		monthURL = func(id string) string { return mirror + "/msrc/" + id + ".xml" }
	}
	revised := readRevisions(ctx, d, indexURL)

	now := time.Now().UTC()
	holdsAny := false
	for back := range monthsKept {
		month := time.Date(now.Year(), now.Month()-time.Month(back), 1, 0, 0, 0, 0, time.UTC)
		id := month.Format(monthIDLayout)
		held := f.Store.header(vulnerability.MSRC, month.Format(vulnerability.MonthLayout))
		holdsAny = holdsAny || held != nil
		isOutdated := held == nil || revised[id] > held.GetAsOf() || revised[id] == 0 && back < monthsRevised
		if !isOutdated {
			continue
		}

		err := f.fetchFile(ctx, d, vulnerability.MSRC, []string{monthURL(id)})
		_, isUnreachable := errors.AsType[downloadError](err)
		switch {
		case err == nil:
			holdsAny = true
		case errors.Is(err, errMissing), errors.Is(err, ErrNoWindows):
		case isUnreachable:
			return fmt.Errorf("%s: %w", id, err)
		default:
			failure = cmp.Or(failure, fmt.Errorf("%s: %s", id, messageOf(err)))
		}
	}

	if !holdsAny {
		return cmp.Or(failure, error(downloadError{errors.New("the server has none of the last months")}))
	}
	return failure
}

// readRevisions returns when each month was last revised, by its ID. It returns none if the index cannot be read.
func readRevisions(ctx context.Context, d *downloader, url string) map[string]int64 {
	var index struct {
		Months []struct {
			ID      string `json:"ID"`
			Revised string `json:"CurrentReleaseDate"`
		} `json:"value"`
	}
	err := d.get(ctx, url, indexOfMonths, func(source Source) error {
		text, err := readText(source, false)
		if err != nil {
			return err
		}
		return decodeJSON(text, &index)
	})
	if err != nil {
		return nil
	}

	revised := map[string]int64{}
	for _, month := range index.Months {
		revised[month.ID] = max(parseDate(month.Revised).UnixMilli(), 0)
	}
	return revised
}
