package api

import (
	"net/http"
	"slices"
)

const (
	// largestFrame leaves room for HTTP/2's header in a buffer of 2 KiB.
	largestFrame = 2<<10 - 16
	// bulkMessage is the size from which a message is sent in large frames anyway, since each frame
	// costs a system call. Only a member that lacks much of the trust log is sent such messages.
	bulkMessage = 32 << 10
)

// smallFrames is a handler whose responses go out in small HTTP/2 frames. For as long as a member is
// connected, its controller keeps a buffer for the largest frame that it has sent to it.
type smallFrames struct{ http.Handler }

func (h *smallFrames) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.Handler.ServeHTTP(&smallFrameWriter{w}, r)
}

type smallFrameWriter struct{ http.ResponseWriter }

func (w *smallFrameWriter) Write(message []byte) (written int, err error) {
	if len(message) <= largestFrame || len(message) >= bulkMessage {
		return w.ResponseWriter.Write(message)
	}

	for frame := range slices.Chunk(message, largestFrame) {
		n, err := w.ResponseWriter.Write(frame)
		written += n
		if err != nil {
			return written, err
		}
		w.Flush()
	}
	return written, nil
}

// Flush implements http.Flusher. The next Write reports a failure.
func (w *smallFrameWriter) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap is for http.ResponseController.
func (w *smallFrameWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
