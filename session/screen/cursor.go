package screen

import (
	"context"
	"image"
	"time"

	warrenv1 "warren/api/warren/v1"
)

const (
	// maxCursorBytes is how many bytes of a cursor's pixels fit a message beside its other fields.
	maxCursorBytes = maxBody - 64
	// maxCachedCursors is how many cursor shapes a viewer has to remember.
	maxCachedCursors = 256
	// cursorInterval is the shortest time between two shapes, and cursorRate is the bandwidth for
	// their pixels, in bytes a second. Shapes need limits of their own, since they bypass the
	// frame window.
	cursorInterval = 20 * time.Millisecond
	cursorRate     = 128 << 10
)

// sendCursor sends the pointer's shape if it has changed. The pixels are left out if the viewer has
// cached them.
func (v *viewer) sendCursor(ctx context.Context, now time.Time) error {
	v.cursorDelayed = now.Before(v.nextCursor)
	if v.cursorDelayed {
		return nil
	}

	c, changed, err := v.display.Cursor()
	if err != nil || !changed {
		return err
	}

	c = fitCursor(c)
	out := &warrenv1.ScreenCursor{
		Id: c.ID, Width: uint32(c.Size.X), Height: uint32(c.Size.Y), HotX: uint32(c.Hot.X), HotY: uint32(c.Hot.Y), // bounded by fitCursor
		Hidden: len(c.RGBA) == 0,
	}
	if !v.cursors[c.ID] && !out.GetHidden() {
		if len(v.cursors) >= maxCachedCursors {
			clear(v.cursors)
		}
		v.cursors[c.ID] = true
		out.Rgba = c.RGBA
	}

	v.nextCursor = now.Add(cursorInterval + time.Duration(len(out.GetRgba()))*time.Second/cursorRate)
	return v.sendEvent(ctx, &warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Cursor{Cursor: out}})
}

// fitCursor crops a shape's transparent border, and scales the shape down until it fits a message.
// A fully transparent shape becomes empty.
func fitCursor(c Cursor) Cursor {
	visible := image.Rectangle{}
	for y := range c.Size.Y {
		for x := range c.Size.X {
			if i := 4*(y*c.Size.X+x) + 3; i < len(c.RGBA) && c.RGBA[i] != 0 {
				visible = visible.Union(image.Rect(x, y, x+1, y+1))
			}
		}
	}

	step := 1
	for 4*((visible.Dx()+step-1)/step)*((visible.Dy()+step-1)/step) > maxCursorBytes {
		step++
	}

	out := Cursor{ID: c.ID, Size: image.Pt((visible.Dx()+step-1)/step, (visible.Dy()+step-1)/step)}
	for y := visible.Min.Y; y < visible.Max.Y; y += step {
		for x := visible.Min.X; x < visible.Max.X; x += step {
			i := 4 * (y*c.Size.X + x)
			out.RGBA = append(out.RGBA, c.RGBA[i:i+4]...)
		}
	}

	hot := c.Hot.Sub(visible.Min)
	out.Hot = image.Pt(min(max(hot.X, 0), visible.Dx())/step, min(max(hot.Y, 0), visible.Dy())/step)
	return out
}
