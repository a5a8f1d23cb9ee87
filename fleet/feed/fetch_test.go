package feed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/fakefeed"
	"warren/internal/testing/proxytest"
	"warren/internal/testing/waittest"
	"warren/internal/webproxy"
)

// fakeMirror serves files on loopback, and notes what it is asked.
type fakeMirror struct {
	*httptest.Server
	mu    sync.Mutex
	files map[string][]byte
	asked []string
}

func newFakeMirror(t *testing.T, files map[string][]byte) *fakeMirror {
	t.Helper()
	m := &fakeMirror{files: files}
	m.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if body, _ := io.ReadAll(r.Body); r.Method != http.MethodGet || len(body) > 0 || r.URL.RawQuery != "" {
			t.Errorf("the mirror is told something: %s %s %q", r.Method, r.URL, body)
		}
		if content, found := m.files[r.URL.Path]; found {
			m.asked = append(m.asked, r.URL.Path)
			_, _ = w.Write(content)
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(m.Close)
	return m
}

// served returns the files that were fetched since the last call.
func (m *fakeMirror) served() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	asked := m.asked
	m.asked = nil
	return asked
}

func (m *fakeMirror) serve(path string, content []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.files[path] = content
}

// fetch makes one attempt, and returns it.
func (c *controller) fetch(feed, mirror string, proxy *webproxy.Proxy) *fleetv1.FeedAttempt {
	settings := &fleetv1.FeedSettings{Fetch: true, Mirror: mirror, Signed: 1}
	c.now = time.Now()
	c.configure(settings)
	Fetcher{Store: c.Store, Proxy: proxy, Loopback: true}.fetchFeed(c.t.Context(), feed, settings)
	if _, err := os.Stat(c.filePath(downloadFile)); err == nil {
		c.t.Error("the download is left on the disk")
	}
	return c.lastAttempt(feed)
}

func TestNothingIsFetchedUntilAnAdminTurnsItOn(t *testing.T) {
	mirror := newFakeMirror(t, nil)
	synctest.Test(t, func(t *testing.T) {
		c := newController(t)
		c.configure(&fleetv1.FeedSettings{Mirror: mirror.URL, Signed: 1})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		inUse := func() []string { return []string{"debian"} }
		if err := (Fetcher{Store: c.Store, InUse: inUse}).Run(ctx); err != nil || len(c.attempts) > 0 {
			t.Errorf("the attempts are %v, and the error is %v", c.attempts, err)
		}
	})
}

func TestOnlyTheFeedsInUseAreFetched(t *testing.T) {
	now := time.Now()
	record := fakefeed.Debian12("CVE-2024-0001", "curl", "2")
	mirror := newFakeMirror(t, map[string][]byte{
		"/osv/Debian/all.zip": fakefeed.Zip(now, record), "/osv/Ubuntu/all.zip": nil, "/known_exploited_vulnerabilities.json": fakefeed.KEV(now, "CVE-2024-0001"),
	})
	c := newController(t)
	c.now = now
	c.configure(&fleetv1.FeedSettings{Fetch: true, Mirror: mirror.URL, Signed: 1})

	ctx, cancel := context.WithCancel(t.Context())
	var fetching sync.WaitGroup
	fetching.Go(func() { _ = Fetcher{Store: c.Store, InUse: func() []string { return []string{"debian"} }}.Run(ctx) })
	waittest.Until(t, "the feed is fetched", func() bool { return c.lastAttempt("debian") != nil })
	cancel()
	fetching.Wait()

	equal(t, "what was fetched", mirror.served(), []string{"/known_exploited_vulnerabilities.json", "/osv/Debian/all.zip"})
	if row := c.finds(debian(installed("curl", "", "1")), "CVE-2024-0001 curl fixable 2"); row.GetExploited() != 1 || len(c.Status(now)) != 2 {
		t.Errorf("the machine is %v, and the feeds are %v", row, c.Status(now))
	}
}

func TestAFeedIsDueDailyAndAfterNewSettings(t *testing.T) {
	now := time.Now()
	last := &fleetv1.FeedAttempt{Next: now.Add(time.Hour).UnixMilli(), Settings: 1}
	same := &fleetv1.FeedSettings{Signed: 1}
	got := []bool{
		isDue(nil, same, now), isDue(last, same, now), isDue(last, same, now.Add(2*time.Hour)),
		isDue(last, &fleetv1.FeedSettings{Signed: 2}, now), isDue(last, same, now.Add(-365*day)),
	}
	equal(t, "due at first, before its time, after it, with new settings, and after the clock went back", got, []bool{true, false, true, true, true})
}

func TestAFailedDownloadKeepsTheFeedAndSaysWhy(t *testing.T) {
	good := fakefeed.Zip(time.Now(), fakefeed.Debian12("CVE-2024-0001", "curl", "2"))
	c := newController(t)
	equal(t, "the first error", c.fetch("debian", newFakeMirror(t, map[string][]byte{"/Debian/all.zip": good}).URL, nil).GetError(), "")

	announce := func(size int64) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
			_, _ = w.Write(good[:100])
		}
	}
	serve := func(content []byte) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) }
	}
	for _, fault := range []struct {
		why         string
		retriesSoon bool
		answer      http.HandlerFunc
	}{
		{"does not have the file", true, http.NotFound},
		{"status 503", true, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }},
		{"broke off", true, announce(int64(len(good)))},
		{"redirects too often", true, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/again", http.StatusFound) }},
		{"has over 4096 MiB", false, announce(MaxArchive + 1)},
		{"it is empty", false, serve(nil)},
		{"another feed", false, serve(fakefeed.KEV(time.Now(), "CVE-2024-0001"))},
		{"does not replace", false, serve(fakefeed.Zip(time.Now().Add(-day), fakefeed.Debian12("CVE-2024-0001", "curl", "1")))},
	} {
		server := httptest.NewServer(fault.answer)
		attempt := c.fetch("debian", server.URL+"/private-name", nil)
		server.Close()

		shown := c.Status(c.now)[0].GetError()
		retriesSoon := time.Until(time.UnixMilli(attempt.GetNext())) <= retryDelay
		if !strings.Contains(shown, fault.why) || strings.Contains(shown, "private-name") || retriesSoon != fault.retriesSoon {
			t.Errorf("the error is %q, want %q; it retries soon: %t", shown, fault.why, retriesSoon)
		}
		c.finds(debian(installed("curl", "", "1")), "CVE-2024-0001 curl fixable 2")
	}
}

func TestMonthsAreMergedAndOnlyRevisedOnesAreFetchedAgain(t *testing.T) {
	now := time.Now().UTC()
	released := func(back time.Month) time.Time {
		return time.Date(now.Year(), now.Month()-back, 1, 0, 0, 0, 0, time.UTC)
	}
	path := func(back time.Month) string { return "/msrc/" + released(back).Format(monthIDLayout) + ".xml" }
	document := func(back time.Month, revised time.Time) []byte {
		return fakefeed.Month(released(back), revised, fix(fmt.Sprintf("CVE-2026-%04d", back), windows25H2, "10.0.26200.100"))
	}
	index := func(revised time.Time) []byte {
		return fmt.Appendf(nil, `{"value": [{"ID": %q, "CurrentReleaseDate": %q}]}`, released(9).Format(monthIDLayout), revised.Format(time.RFC3339))
	}

	// The index lacks the last month, and the present one has nothing on Windows yet.
	mirror := newFakeMirror(t, map[string][]byte{
		"/msrc/updates.json": index(released(9)), path(0): fakefeed.Month(released(0), released(0)), path(1): document(1, released(1)), path(9): document(9, released(9)),
	})
	c := newController(t)
	fetchesOldMonth := func() bool {
		t.Helper()
		equal(t, "the error", c.fetch("msrc", mirror.URL, nil).GetError(), "")
		equal(t, "the number of vulnerabilities", c.Status(now)[0].GetRecords(), 2)
		return slices.Contains(mirror.served(), path(9))
	}

	first := fetchesOldMonth()
	unchanged := fetchesOldMonth()
	mirror.serve("/msrc/updates.json", index(released(2)))
	mirror.serve(path(9), document(9, released(2)))
	equal(t, "the old month is fetched at first, while unchanged, and when revised", []bool{first, unchanged, fetchesOldMonth()}, []bool{true, false, true})
}

func TestFeedsAreFetchedThroughTheProxy(t *testing.T) {
	waittest.Long(t)
	mirror := newFakeMirror(t, map[string][]byte{"/known_exploited_vulnerabilities.json": fakefeed.KEV(time.Now(), "CVE-2024-0001")})
	address, err := url.Parse(mirror.URL)
	if err != nil {
		t.Fatal(err)
	}
	squid := proxytest.Squid(t, "127.0.0.1", address.Hostname(), address.Port())

	c := newController(t)
	fetchAs := func(password string) string {
		proxy, err := webproxy.Parse("http://" + proxytest.User + ":" + password + "@" + squid)
		if err != nil {
			t.Fatal(err)
		}
		return c.fetch("kev", mirror.URL, proxy).GetError()
	}
	if failure := fetchAs("wrong"); !strings.Contains(failure, "proxy") || len(mirror.served()) > 0 {
		t.Errorf("with a wrong password the error is %q", failure)
	}
	equal(t, "the error with the right password", fetchAs(proxytest.Password), "")
}

func TestANodeOnLoopbackAsksNoOtherMachine(t *testing.T) {
	attempt := newController(t).fetch("kev", "http://mirror.invalid", nil)
	if !strings.Contains(attempt.GetError(), "runs with --loopback") {
		t.Errorf("the attempt is %v", attempt)
	}
}

func TestCISAsListIsAlsoFetchedFromItsOwnCopy(t *testing.T) {
	addresses := feedURLs("kev", "")
	if len(addresses) != 2 || !strings.Contains(addresses[1], "/cisagov/kev-data/") {
		t.Errorf("the list is looked for at %q", addresses)
	}

	ownCopy := newFakeMirror(t, map[string][]byte{"/kev.json": fakefeed.KEV(time.Now(), "CVE-2024-0001")})
	for _, status := range []int{http.StatusForbidden, http.StatusOK} {
		fakeSite := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = w.Write([]byte("<html>Access denied</html>"))
		}))
		c := newController(t)
		f := Fetcher{Store: c.Store, Loopback: true}
		d := newDownloader(f.dial, c.filePath(downloadFile), func() bool { return true })

		if err := f.fetchFile(t.Context(), d, "kev", []string{fakeSite.URL + "/kev.json", ownCopy.URL + "/gone.json"}); err == nil || errors.Is(err, errMissing) {
			t.Errorf("with status %d and no copy, the error is %v", status, err)
		}
		if err := f.fetchFile(t.Context(), d, "kev", []string{fakeSite.URL + "/kev.json", ownCopy.URL + "/kev.json"}); err != nil || !c.feeds.Load().KnowsExploited() {
			t.Errorf("with status %d the copy is not used: %v", status, err)
		}
		d.client.CloseIdleConnections()
		fakeSite.Close()
	}
}
