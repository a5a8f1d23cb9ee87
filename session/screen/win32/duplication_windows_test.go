package win32

import (
	"encoding/binary"
	"errors"
	"image"
	"runtime"
	"slices"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/screen"
	"warren/session/screen/raster"
)

// Wine has no Desktop Duplication, so it is tested against fakes.

// fakeObject is a COM object with the given methods, and Release.
func fakeObject(t *testing.T, methods map[int]any) comObject {
	table := new([64]uintptr)
	table[unknownRelease] = windows.NewCallback(func(uintptr) uintptr { return 0 })
	for i, m := range methods {
		table[i] = windows.NewCallback(m)
	}
	var pins runtime.Pinner
	pins.Pin(table)
	pins.Pin(&table)
	t.Cleanup(pins.Unpin)
	return comObject(uintptr(unsafe.Pointer(&table)))
}

// put writes 32-bit fields at an address, as the headers lay them out.
func put(address uintptr, fields ...uint32) {
	for i, f := range fields {
		binary.LittleEndian.PutUint32(bytesAt(address+uintptr(4*i), 4), f)
	}
}

func TestFramesOfARotatedMonitor(t *testing.T) {
	const pitch = 32 // for 4 by 2 pixels
	frame, err := newSection(image.Pt(pitch/4, 2))
	if err != nil {
		t.Fatal(err)
	}
	defer frame.close()
	var acquired hresult
	var presented, open uint32
	texture := fakeObject(t, map[int]any{
		unknownQueryInterface: func(this, _ uintptr, out *uintptr) uintptr { *out = this; return 0 },
		textureGetDesc:        func(_, desc uintptr) uintptr { put(desc, 4, 2, 1, 1, 87, 1); return 0 },
	})
	o := &output{
		bounds: image.Rect(1, 0, 3, 4), rotation: raster.Rotate90,
		device: fakeObject(t, map[int]any{deviceCreateTexture2D: func(_, _, _ uintptr, out *comObject) uintptr { *out = texture; return 0 }}),
		context: fakeObject(t, map[int]any{
			contextCopyResource: func(_, _, _ uintptr) uintptr { return 0 },
			contextMap: func(_, _, _, _, _, mapped uintptr) uintptr {
				open++
				put(mapped, uint32(frame.address), uint32(uint64(frame.address)>>32), pitch)
				return 0
			},
			contextUnmap: func(_, _, _ uintptr) uintptr { open--; return 0 },
		}),
		duplication: fakeObject(t, map[int]any{
			duplicationAcquireNextFrame: func(_, _, info uintptr, resource *comObject) uintptr {
				if acquired == 0 {
					open++
					put(info, presented, 0, 0, 0, 1, 0, 0, 0, 0, 0, 24+16)
					*resource = texture
				}
				return uintptr(acquired)
			},
			duplicationGetFrameMoveRects:  func(_, _, to, used uintptr) uintptr { put(to, 2, 0, 0, 0, 1, 1); put(used, 24); return 0 },
			duplicationGetFrameDirtyRects: func(_, _, to, used uintptr) uintptr { put(to, 2, 1, 4, 2); put(used, 16); return 0 },
			duplicationReleaseFrame:       func(uintptr) uintptr { open--; return 0 },
		}),
	}
	picture := raster.Picture{Pix: make([]byte, 4*3*4), Stride: 4 * 3, Size: image.Pt(3, 4)}
	for _, c := range []struct {
		name        string
		acquired    hresult
		presented   uint32
		frame, want string
		damage      []image.Rectangle
		err         error
	}{
		{"no frame", dxgiWaitTimeout, 0, "abcdefgh", "............", nil, nil},
		{"only the pointer", 0, 0, "abcdefgh", "............", nil, nil},
		{"the first is whole", 0, 1, "abcdefgh", ".ea.fb.gc.hd", []image.Rectangle{o.bounds}, nil},
		{"moved and dirty", 0, 2, "ABCDEFGH", ".eA.fb.Gc.Hd", []image.Rectangle{image.Rect(2, 0, 3, 1), image.Rect(1, 2, 2, 4)}, nil},
		{"access is lost", dxgiAccessLost, 0, "ABCDEFGH", ".eA.fb.Gc.Hd", nil, dxgiAccessLost},
	} {
		acquired, presented = c.acquired, c.presented
		for i := range 8 {
			frame.Pix[i/4*pitch+i%4*4] = c.frame[i]
		}
		damage, err := outputs{o}.copyChanges(picture)
		var got []byte
		for pixel := range slices.Chunk(picture.Pix, 4) {
			got = append(got, max(pixel[0], '.'))
		}
		if string(got) != c.want || !slices.Equal(damage, c.damage) || !errors.Is(err, c.err) || open != 0 {
			t.Errorf("%s: %s, damage %v, %d left open, %v", c.name, got, damage, open, err)
		}
	}
}

type fakeDuplicator struct {
	fails  error
	frames int
	open   bool
}

func (f *fakeDuplicator) close() { f.open = false }

func (f *fakeDuplicator) copyChanges(raster.Picture) ([]image.Rectangle, error) {
	if f.fails != nil {
		return nil, f.fails
	}
	f.frames++
	return []image.Rectangle{image.Rect(0, 0, 1, 1)}, nil
}

func TestGDIStandsInForDuplication(t *testing.T) {
	lockToThread()
	var changed bool
	var refuses error
	var tries int
	fake := &fakeDuplicator{}
	c := newCapturer(func(r report) { changed = changed || r.Changed })
	c.openDuplication = func(image.Rectangle, []screen.Monitor) (duplicator, error) {
		tries++
		fake.open = refuses == nil
		return fake, refuses
	}
	now := time.Unix(1, 0)
	if _, err := c.startCapture(now); err != nil {
		t.Fatal(err)
	}
	defer c.shared.close()
	defer c.gdiBuffer.close()
	// byGDI tells whether the next look mends a wrong pixel, which the fake never does.
	byGDI := func(after time.Duration) bool {
		now = now.Add(after)
		last := len(c.shared.Pix) - 4
		c.shared.Pix[last] = ^c.gdiBuffer.Pix[last]
		c.pollScreen(now)
		return c.shared.Pix[last] == c.gdiBuffer.Pix[last]
	}
	if first, second := byGDI(0), byGDI(time.Second); !first || second || fake.frames != 1 {
		t.Errorf("at first by GDI: %v, then: %v", first, second)
	}
	fake.fails = dxgiAccessLost
	byGDI(0)
	if !byGDI(time.Millisecond) || fake.open || tries != 1 {
		t.Errorf("GDI does not take over: %+v, %d tries", fake, tries)
	}
	fake.fails, refuses = nil, errors.New("in use")
	if first, second := byGDI(minBackOff), byGDI(minBackOff); !first || !second || tries != 2 {
		t.Errorf("%d tries while it is refused", tries)
	}
	refuses = nil
	byGDI(minBackOff)
	if byGDI(time.Second) || fake.frames != 2 {
		t.Errorf("Duplication does not come back: %+v", fake)
	}
	fake.fails, refuses = dxgiAccessLost, eNotImpl
	for range 4 {
		byGDI(time.Hour)
	}
	if tries != 4 {
		t.Errorf("%d tries of what is not supported", tries)
	}
	c.monitors = nil
	c.pollScreen(now.Add(time.Second))
	if !changed {
		t.Error("other monitors are not reported")
	}
}
