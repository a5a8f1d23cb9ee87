package screen

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/tiles"
)

// Limits on the events that a device sends. A genuine device stays within them.
const (
	maxListed        = 64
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
	switch i := e.GetEvent().(type) {
	case *warrenv1.ScreenEvent_Ready:
		return isValidReady(i.Ready)
	case *warrenv1.ScreenEvent_Displays:
		return displaysFit(i.Displays.GetDisplays())
	case *warrenv1.ScreenEvent_Viewers:
		return listFits(i.Viewers.GetTechnicians())
	case *warrenv1.ScreenEvent_Cursor:
		c := i.Cursor
		size := uint64(len(c.GetRgba()))
		pixels := uint64(c.GetWidth()) * uint64(c.GetHeight()) // in bytes this could overflow
		return size == 0 || (size%pixelBytes == 0 && size/pixelBytes == pixels)
	case *warrenv1.ScreenEvent_Clipboard:
		c := i.Clipboard
		end := uint64(c.GetOffset()) + uint64(len(c.GetPart()))
		isLast := end == uint64(c.GetTotal())
		isLongEnough := isLast || len(c.GetPart()) >= minClipboardPart
		return textsFit(c.GetMime()) && end <= uint64(c.GetTotal()) && isLongEnough
	case *warrenv1.ScreenEvent_Quality:
		return textsFit(i.Quality.GetMode(), i.Quality.GetWhy(), i.Quality.GetCodec()) && sentencesFit(i.Quality.GetSaid()...)
	case *warrenv1.ScreenEvent_Asking:
		return i.Asking.GetSeconds() <= maxPromptSeconds
	case *warrenv1.ScreenEvent_Note:
		return textsFit(i.Note.GetText()) && sentencesFit(i.Note.GetSaid())
	case *warrenv1.ScreenEvent_Ended:
		return sentencesFit(i.Ended)
	default:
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

// sentencesFit checks messages for the technician. Each is a Said: a code and its arguments.
func sentencesFit(all ...*warrenv1.Said) bool {
	return len(all) <= maxListed && !slices.ContainsFunc(all, func(s *warrenv1.Said) bool {
		return len(s.GetCode()) > maxWord || len(s.GetArgs()) > maxArgs || !textsFit(s.GetArgs()...)
	})
}

func listFits(texts []string) bool { return len(texts) <= maxListed && textsFit(texts...) }

func displaysFit(all []*warrenv1.ScreenDisplay) bool {
	return len(all) <= maxDisplays && !slices.ContainsFunc(all, func(d *warrenv1.ScreenDisplay) bool { return !textsFit(d.GetName(), d.GetOwner()) })
}
