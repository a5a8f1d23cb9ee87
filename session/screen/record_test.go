package screen_test

import (
	"image"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/screentest"
	"warren/session/screen/tiles"
	"warren/session/screen/tiles/tilestest"
	"warren/session/sessiontest"
)

// replay paints events as a player does that has sought to the first of them.
func replay(t *testing.T, events []sessiontest.Recorded) *image.NRGBA {
	t.Helper()
	var joiner screen.Joiner
	var decoder *tilestest.Decoder
	inSnapshot := true
	for _, e := range events {
		inSnapshot = inSnapshot && e.Kind == session.EventSnapshot
		if e.Kind == session.EventSnapshot && !inSnapshot {
			continue
		}
		whole, err := joiner.Add(e.Data)
		event := &warrenv1.ScreenEvent{}
		switch {
		case whole == nil:
		case whole[0] != 1:
			var frame tiles.Frame
			frame, err = decoder.Paint(whole[1:])
			if frame.Codec == tiles.CodecPredicted {
				t.Error("the recording has a predicted frame, which no player decodes")
			}
		case proto.Unmarshal(whole[1:], event) == nil && event.GetReady() != nil:
			decoder, err = tilestest.NewDecoder(image.Pt(int(event.GetReady().GetWidth()), int(event.GetReady().GetHeight())))
		case event.GetPointer() == nil:
			t.Errorf("the recording has the event %v", event)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	defer decoder.Close()
	return decoder.Picture
}

func TestEverySeekPointLeadsToTheExactPicture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := image.Rect(0, 0, 400, 400) // a snapshot of it has two frames
		backend := screentest.New(all.Size())
		backend.Paint(all, func(x, y int) uint32 { return uint32(x*y + 1) })
		recorder := &sessiontest.Recorder{}
		request := ask(t, screen.View, &warrenv1.ScreenRequest{})
		request.Recorder = recorder
		l := look(t, kindOf(backend, screen.View), request)
		l.sees(t, backend, all)
		for i := range 2100 { // each frame counts a thousandth of the work between two seek points
			backend.Paint(image.Rect(i%390, i%37*10, i%390+8, i%37*10+8), func(int, int) uint32 { return uint32(i) })
			time.Sleep(300 * time.Millisecond)
		}
		l.sees(t, backend, all)
		events, _ := recorder.Events()
		points := 0
		for i, e := range events {
			if !e.Seek {
				continue
			}
			points++
			if e.Kind != session.EventSnapshot {
				t.Errorf("seek point %d is no snapshot, so a seek to an earlier moment keeps the old picture", points)
			}
			if !backend.Equal(replay(t, events[i:]), all) {
				t.Errorf("seek point %d leads to another picture", points)
			}
		}
		if points != 3 {
			t.Errorf("there are %d seek points, want 3", points)
		}
		l.until(t, "the viewer is told", func() bool { return l.events[0].GetReady().GetRecorded() })
	})
}
