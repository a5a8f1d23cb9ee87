package screen

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/tiles"
)

// The technician's side of a remote desktop session does not trust the device whose screen it
// shows. It checks each event, which is any message other than a frame of pixels, against these
// limits. A genuine device stays within them.
const (
	maxListed        = 64      // entries in a list
	maxEventText     = 2 << 10 // bytes
	maxPromptSeconds = 600
	minClipboardPart = 4 << 10 // bytes in each part of a clipboard transfer, except the last
	pixelBytes       = 4
)

// checkEvent rejects an event that no genuine device sends, because the technician's page lists,
// paints and stores whatever it receives. isContinuation reports whether the event continues a
// clipboard transfer.
func checkEvent(b []byte) (isContinuation bool, err error) {
	e := &warrenv1.ScreenEvent{}
	if err := (proto.UnmarshalOptions{RecursionLimit: 8, DiscardUnknown: true}).Unmarshal(b, e); err != nil {
		return false, fmt.Errorf("decode event: %w", errors.Join(errMessage, err))
	}
	if !isValidEvent(e) {
		return false, fmt.Errorf("an event out of bounds: %w", errMessage)
	}
	return e.GetClipboard().GetOffset() > 0, nil
}

func isValidEvent(e *warrenv1.ScreenEvent) bool {
	switch event := e.GetEvent().(type) {
	case *warrenv1.ScreenEvent_Ready:
		return isValidReady(event.Ready)
	case *warrenv1.ScreenEvent_Displays:
		return displaysFit(event.Displays.GetDisplays())
	case *warrenv1.ScreenEvent_Viewers:
		return listFits(event.Viewers.GetTechnicians())
	case *warrenv1.ScreenEvent_Cursor:
		size := uint64(len(event.Cursor.GetRgba()))                                  // 0 for a hidden or cached shape
		pixels := uint64(event.Cursor.GetWidth()) * uint64(event.Cursor.GetHeight()) // in bytes this could overflow
		return size == 0 || (size%pixelBytes == 0 && size/pixelBytes == pixels)
	case *warrenv1.ScreenEvent_Clipboard:
		c := event.Clipboard
		end := uint64(c.GetOffset()) + uint64(len(c.GetPart()))
		isLast := end == uint64(c.GetTotal())
		isLongEnough := isLast || len(c.GetPart()) >= minClipboardPart
		return textsFit(c.GetMime()) && end <= uint64(c.GetTotal()) && isLongEnough
	case *warrenv1.ScreenEvent_Quality:
		reasonInEnglish := event.Quality.GetWhy()
		reasons := event.Quality.GetSaid()
		return textsFit(event.Quality.GetMode(), reasonInEnglish, event.Quality.GetCodec()) && sentencesFit(reasons...)
	case *warrenv1.ScreenEvent_Asking: // the device is asking its local user for consent
		return event.Asking.GetSeconds() <= maxPromptSeconds
	case *warrenv1.ScreenEvent_Note:
		return textsFit(event.Note.GetText()) && sentencesFit(event.Note.GetSaid())
	case *warrenv1.ScreenEvent_Ended: // the reason why the session ends
		return sentencesFit(event.Ended)
	default: // an event of fixed size, or of an unknown kind
		return true
	}
}

// isValidReady checks the event that announces a new picture.
func isValidReady(r *warrenv1.ScreenReady) bool {
	w := uint64(r.GetWidth())
	h := uint64(r.GetHeight())
	if w == 0 || h == 0 {
		return false
	}
	if w > tiles.MaxSide || h > tiles.MaxSide || w*h > tiles.MaxPixels {
		return false
	}

	// The session's limitations come twice: in English (Limits), and translatable (Said).
	textsOK := textsFit(r.GetDisplay(), r.GetOwner()) && listFits(r.GetLimits()) && sentencesFit(r.GetSaid()...)
	if !textsOK || !displaysFit(r.GetDisplays()) || len(r.GetMonitors()) > MaxMonitors {
		return false
	}
	return !slices.ContainsFunc(r.GetMonitors(), func(m *warrenv1.ScreenMonitor) bool { return !textsFit(m.GetName()) })
}

// textsFit reports whether every text has at most maxEventText bytes.
func textsFit(texts ...string) bool {
	return !slices.ContainsFunc(texts, func(w string) bool { return len(w) > maxEventText })
}

// maxArgs limits the arguments of a sentence.
const maxArgs = 8

// sentencesFit checks the size of sentences. A sentence (Said) is a translatable message for the
// technician: a code and its arguments.
func sentencesFit(all ...*warrenv1.Said) bool {
	return len(all) <= maxListed && !slices.ContainsFunc(all, func(s *warrenv1.Said) bool {
		return len(s.GetCode()) > maxWord || len(s.GetArgs()) > maxArgs || !textsFit(s.GetArgs()...)
	})
}

func listFits(texts []string) bool { return len(texts) <= maxListed && textsFit(texts...) }

func displaysFit(all []*warrenv1.ScreenDisplay) bool {
	return len(all) <= maxDisplays && !slices.ContainsFunc(all, func(d *warrenv1.ScreenDisplay) bool { return !textsFit(d.GetName(), d.GetOwner()) })
}
