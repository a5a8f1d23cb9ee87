package landing

import (
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

// slowLink takes a second for each write, and keeps to a deadline as a connection does.
type slowLink struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (s *slowLink) SetWriteDeadline(at time.Time) error {
	s.deadline = at
	return nil
}

func (s *slowLink) Write(p []byte) (int, error) {
	time.Sleep(time.Second)
	if time.Now().After(s.deadline) {
		return 0, errors.New("too late")
	}
	return s.ResponseRecorder.Write(p)
}

func TestDownloadOutlastsTheServersDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		content := strings.Repeat("x", 4<<20)
		d := NewDownloads(fstest.MapFS{"sum": {Data: []byte(content)}}.Open, nil)
		w := &slowLink{httptest.NewRecorder(), time.Now().Add(10 * time.Second)}
		d.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/p/sum", nil))
		if w.Body.String() != content {
			t.Errorf("%d of %d bytes arrived", w.Body.Len(), len(content))
		}
	})
}

func TestAnOfficeDownloadsAndAFloodDoesNot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := NewDownloads(func(string) (fs.File, error) { return fstest.MapFS{"sum": {}}.Open("sum") }, nil)
		served := func(from string, tries int) (n int) {
			for range tries {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/p/sum", nil)
				r.RemoteAddr = from
				w := httptest.NewRecorder()
				d.ServeHTTP(w, r)
				if w.Code == http.StatusOK {
					n++
				}
			}
			return n
		}
		if n := served("192.0.2.1:1", 1000); n != downloadsAtOnce {
			t.Errorf("a flood got %d downloads", n)
		}
		if n := served("192.0.2.2:1", 3*40); n != 3*40 {
			t.Errorf("forty machines with three attempts each got %d downloads", n)
		}
		time.Sleep(time.Minute)
		if n := served("192.0.2.1:1", 1000); n != 10 {
			t.Errorf("a minute later the flood got %d downloads", n)
		}
	})
}

func TestSlowDownloadsOfOneAddressLeaveRoomForOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := NewDownloads(func(sum string) (fs.File, error) {
			if sum == "slow" {
				<-t.Context().Done()
			}
			return fstest.MapFS{"sum": {}}.Open(sum)
		}, nil)
		get := func(from, sum string) int {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, DownloadPath+sum, nil)
			r.RemoteAddr = from
			w := httptest.NewRecorder()
			d.ServeHTTP(w, r)
			return w.Code
		}
		for range maxDownloads {
			go get("192.0.2.1:1", "slow")
			time.Sleep(downloadGap)
		}
		if status := get("192.0.2.2:1", "sum"); status != http.StatusOK {
			t.Errorf("another address got the status %d", status)
		}
	})
}
