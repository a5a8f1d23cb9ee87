package screen_test

import (
	"context"
	"image"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/codec"
	"warren/session/screen/screentest"
	"warren/session/screen/tiles"
	"warren/session/sessiontest"
)

// fakePacedLink reports the true pace of its link.
type fakePacedLink struct{ *thin }

func (l fakePacedLink) Pace() session.Pace {
	return session.Pace{Rate: float64(l.rate), RoundTrip: 2 * l.delay}
}

// scrollForPage scrolls a display for five seconds, and returns what a page saw that takes
// paintTime for each frame. The link has ample room, so a switch to video fails the test.
func scrollForPage(t *testing.T, delay, paintTime time.Duration) *measured {
	t.Helper()
	whole := image.Rect(0, 0, 320, 240)
	backend := screentest.New(whole.Size())
	kinds := screen.Kinds(screen.Config{Backend: backend, Video: func(context.Context, codec.Options) (screen.Coder, error) {
		t.Error("the text is sent as video")
		return nil, codec.ErrMissing
	}})

	technician, device, cut := sessiontest.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	link := newThin(ctx, device, 5000, delay)
	began := time.Now()
	seen := &measured{}
	page := screentest.NewClient(technician, screentest.Output{Painted: func(f tiles.Frame, _ *image.NRGBA) {
		time.Sleep(paintTime)
		seen.ages = append(seen.ages, time.Since(began)-time.Duration(f.Time)*time.Millisecond)
	}})

	var sides sync.WaitGroup
	request := ask(t, screen.View, &warrenv1.ScreenRequest{})
	sides.Go(func() { _ = kinds[0].Serve(ctx, fakePacedLink{link}, request) })
	sides.Go(func() { _ = page.Run(ctx) })

	for line := range 500 {
		backend.Scroll(whole, -4)
		backend.Paint(image.Rect(0, 236, 320, 240), func(_, y int) uint32 { return uint32(4*line + y) })
		time.Sleep(10 * time.Millisecond)
	}

	cut()
	cancel()
	sides.Wait()
	link.parts.Wait()
	return seen
}

func TestSmallFramesDoNotQueueUpInASlowPage(t *testing.T) {
	const paintTime = 50 * time.Millisecond
	for _, delay := range []time.Duration{15 * time.Millisecond, 75 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			seen := scrollForPage(t, delay, paintTime)
			if waited := seen.percentile(50) - delay - paintTime; waited > paintTime/2 || len(seen.ages) < 70 {
				t.Errorf("with a delay of %s, the page painted %d frames, which waited %s", delay, len(seen.ages), waited)
			}
		})
	}
}

func TestAQuickPageGetsSixtyFramesASecondOnALongPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if seen := scrollForPage(t, 75*time.Millisecond, 5*time.Millisecond); len(seen.ages) < 280 {
			t.Errorf("the page painted %d frames in five seconds", len(seen.ages))
		}
	})
}
