package screen

import (
	"context"
	"errors"
	"time"

	warrenv1 "warren/api/warren/v1"
)

// endEventsTimeout limits how long the end of a session waits for a viewer that reads nothing.
const endEventsTimeout = time.Second

// displaysToProto converts the first maxDisplays displays to their wire form.
func displaysToProto(all []Named) (out []*warrenv1.ScreenDisplay) {
	for _, d := range all[:min(len(all), maxDisplays)] {
		out = append(out, &warrenv1.ScreenDisplay{Name: d.Name, Owner: d.Owner})
	}
	return out
}

// sendDisplays sends the viewer a list of displays.
func (v *viewer) sendDisplays(ctx context.Context, all []Named) error {
	return v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Displays{Displays: &warrenv1.ScreenDisplays{Displays: displaysToProto(all)}}})
}

// sendEndEvents tells the viewer why the session ends and, if its display is gone or unavailable,
// which other displays exist. ctx must be the stream's context, because the session's has ended.
func (v *viewer) sendEndEvents(ctx context.Context, err error, end *endError) {
	ctx, cancel := context.WithTimeout(ctx, endEventsTimeout)
	defer cancel()

	var unavailable *Unavailable
	if errors.Is(err, ErrGone) || errors.As(err, &unavailable) {
		v.sendOtherDisplays(ctx, unavailable)
	}
	if end != nil { // a failure to send means that the viewer is gone
		_ = v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Ended{Ended: sentenceToProto(end.message)}})
	}
}

// sendOtherDisplays lists the displays that the viewer could open instead. unavailable may be nil.
func (v *viewer) sendOtherDisplays(ctx context.Context, unavailable *Unavailable) {
	var others []Named
	for _, d := range append(v.remainingDisplays, unavailable.otherDisplays()...) {
		if v.display != nil && d.Name == v.display.Name() {
			continue
		}
		if v.encoder == nil { // nothing was shown, so there may be no consent yet
			d.Owner = ""
		}
		others = append(others, d)
	}

	_ = v.sendDisplays(ctx, others) // a failure to send means that the viewer is gone
}

func (u *Unavailable) otherDisplays() []Named {
	if u == nil {
		return nil
	}
	return u.Displays
}
