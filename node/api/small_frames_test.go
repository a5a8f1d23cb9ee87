package api

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
)

// frameRecorder notes the most bytes that were written between two flushes.
type frameRecorder struct {
	*httptest.ResponseRecorder
	flushed, largest int
}

func (r *frameRecorder) Flush() {
	r.largest = max(r.largest, r.Body.Len()-r.flushed)
	r.flushed = r.Body.Len()
}

func TestOnlyBulkMessagesGoOutInLargeFrames(t *testing.T) {
	for size, want := range map[int]int{100: 100, 9000: largestFrame, bulkMessage: bulkMessage} {
		message := bytes.Repeat([]byte("0123456789"), size)[:size]
		handler := &smallFrames{http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if n, err := w.Write(message); n != size || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, size, err)
			}
			_ = http.NewResponseController(w).Flush()
		})}

		got := &frameRecorder{ResponseRecorder: httptest.NewRecorder()}
		handler.ServeHTTP(got, nil)
		if got.largest != want || !bytes.Equal(got.Body.Bytes(), message) {
			t.Errorf("%d of %d bytes arrived, in frames of up to %d", got.Body.Len(), size, got.largest)
		}
	}
}
