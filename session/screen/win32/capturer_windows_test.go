package win32

import (
	"testing"
	"time"
	"unsafe"

	"warren/internal/testing/waittest"
)

// Wine turns no monitor off, but it counts input as Windows does.
func TestCaptureBeginsWithInputThatWakesTheMonitors(t *testing.T) {
	lockToThread()
	lastInput := func() uint32 {
		info := struct{ size, tick uint32 }{size: 8}
		callProc(user32.NewProc("GetLastInputInfo"), uintptr(unsafe.Pointer(&info)))
		return info.tick
	}
	before := lastInput()
	waittest.Until(t, "a later tick", func() bool { return uint32(callProc(kernel32.NewProc("GetTickCount")))-before > 50 })
	c := newCapturer(func(report) {})
	if _, err := c.startCapture(time.Now()); err != nil {
		t.Fatal(err)
	}
	defer c.shared.close()
	defer c.gdiBuffer.close()
	if lastInput() == before {
		t.Error("Windows has seen no input")
	}
}
