package win32

import (
	"errors"
	"fmt"
	"image"
	"runtime"
	"unsafe"

	"golang.org/x/sys/windows"
)

// The Windows API functions that package windows lacks. Each is loaded on its first use.
//
//nolint:gochecknoglobals // constants, but for the address that each finds once
var (
	user32   = windows.NewLazySystemDLL("user32.dll")
	gdi32    = windows.NewLazySystemDLL("gdi32.dll")
	kernel32 = windows.NewLazySystemDLL("kernel32.dll")
	shcore   = windows.NewLazySystemDLL("shcore.dll")

	callNextHookEx                = user32.NewProc("CallNextHookEx")
	closeClipboard                = user32.NewProc("CloseClipboard")
	closeDesktop                  = user32.NewProc("CloseDesktop")
	createWindowEx                = user32.NewProc("CreateWindowExW")
	defWindowProc                 = user32.NewProc("DefWindowProcW")
	destroyWindow                 = user32.NewProc("DestroyWindow")
	dispatchMessage               = user32.NewProc("DispatchMessageW")
	drawIconEx                    = user32.NewProc("DrawIconEx")
	emptyClipboard                = user32.NewProc("EmptyClipboard")
	enumDisplayMonitors           = user32.NewProc("EnumDisplayMonitors")
	findWindow                    = user32.NewProc("FindWindowW")
	getAsyncKeyState              = user32.NewProc("GetAsyncKeyState")
	getClipboardData              = user32.NewProc("GetClipboardData")
	getClipboardSequenceNumber    = user32.NewProc("GetClipboardSequenceNumber")
	getCurrentInputMessageSource  = user32.NewProc("GetCurrentInputMessageSource")
	getCursorInfo                 = user32.NewProc("GetCursorInfo")
	getCursorPos                  = user32.NewProc("GetCursorPos")
	getDC                         = user32.NewProc("GetDC")
	getIconInfo                   = user32.NewProc("GetIconInfo")
	getKeyState                   = user32.NewProc("GetKeyState")
	getMessageExtraInfo           = user32.NewProc("GetMessageExtraInfo")
	getMonitorInfo                = user32.NewProc("GetMonitorInfoW")
	getSystemMetrics              = user32.NewProc("GetSystemMetrics")
	getUserObjectInformation      = user32.NewProc("GetUserObjectInformationW")
	isClipboardFormatAvailable    = user32.NewProc("IsClipboardFormatAvailable")
	loadCursor                    = user32.NewProc("LoadCursorW")
	lockWorkStation               = user32.NewProc("LockWorkStation")
	mapVirtualKeyEx               = user32.NewProc("MapVirtualKeyExW")
	msgWaitForMultipleObjects     = user32.NewProc("MsgWaitForMultipleObjects")
	openClipboard                 = user32.NewProc("OpenClipboard")
	openInputDesktop              = user32.NewProc("OpenInputDesktop")
	peekMessage                   = user32.NewProc("PeekMessageW")
	registerClass                 = user32.NewProc("RegisterClassW")
	registerClipboardFormat       = user32.NewProc("RegisterClipboardFormatW")
	releaseCapture                = user32.NewProc("ReleaseCapture")
	releaseDC                     = user32.NewProc("ReleaseDC")
	sendInput                     = user32.NewProc("SendInput")
	setCapture                    = user32.NewProc("SetCapture")
	setClipboardData              = user32.NewProc("SetClipboardData")
	setCursorPos                  = user32.NewProc("SetCursorPos")
	setForegroundWindow           = user32.NewProc("SetForegroundWindow")
	setProcessDpiAwarenessContext = user32.NewProc("SetProcessDpiAwarenessContext")
	setThreadDesktop              = user32.NewProc("SetThreadDesktop")
	setWindowPos                  = user32.NewProc("SetWindowPos")
	setWindowsHookEx              = user32.NewProc("SetWindowsHookExW")
	toUnicodeEx                   = user32.NewProc("ToUnicodeEx")
	translateMessage              = user32.NewProc("TranslateMessage")
	unhookWindowsHookEx           = user32.NewProc("UnhookWindowsHookEx")
	unregisterClass               = user32.NewProc("UnregisterClassW")
	validateRect                  = user32.NewProc("ValidateRect")
	vkKeyScanEx                   = user32.NewProc("VkKeyScanExW")
	windowFromPoint               = user32.NewProc("WindowFromPoint")

	bitBlt             = gdi32.NewProc("BitBlt")
	createCompatibleDC = gdi32.NewProc("CreateCompatibleDC")
	createDIBSection   = gdi32.NewProc("CreateDIBSection")
	deleteDC           = gdi32.NewProc("DeleteDC")
	deleteObject       = gdi32.NewProc("DeleteObject")
	gdiFlush           = gdi32.NewProc("GdiFlush")
	getObject          = gdi32.NewProc("GetObjectW")
	patBlt             = gdi32.NewProc("PatBlt")
	selectObject       = gdi32.NewProc("SelectObject")
	setStretchBltMode  = gdi32.NewProc("SetStretchBltMode")
	stretchDIBits      = gdi32.NewProc("StretchDIBits")

	globalAlloc             = kernel32.NewProc("GlobalAlloc")
	globalFree              = kernel32.NewProc("GlobalFree")
	globalLock              = kernel32.NewProc("GlobalLock")
	globalSize              = kernel32.NewProc("GlobalSize")
	globalUnlock            = kernel32.NewProc("GlobalUnlock")
	setThreadExecutionState = kernel32.NewProc("SetThreadExecutionState")

	getDpiForMonitor       = shcore.NewProc("GetDpiForMonitor")
	setProcessDpiAwareness = shcore.NewProc("SetProcessDpiAwareness")

	createDXGIFactory1 = windows.NewLazySystemDLL("dxgi.dll").NewProc("CreateDXGIFactory1")
	d3d11CreateDevice  = windows.NewLazySystemDLL("d3d11.dll").NewProc("D3D11CreateDevice")
	immDisableIME      = windows.NewLazySystemDLL("imm32.dll").NewProc("ImmDisableIME")
	sendSAS            = windows.NewLazySystemDLL("sas.dll").NewProc("SendSAS")
)

// callProc returns the result of a Windows function, or 0 if this version of Windows lacks it.
//
//go:uintptrescapes
func callProc(p *windows.LazyProc, args ...uintptr) uintptr {
	r, _ := tryProc(p, args...)
	return r
}

// tryProc calls a Windows function that returns 0 on failure, and turns that into an error.
//
//go:uintptrescapes
func tryProc(p *windows.LazyProc, args ...uintptr) (uintptr, error) {
	if err := p.Find(); err != nil {
		return 0, err
	}

	r, _, err := p.Call(args...)
	switch {
	case r != 0:
		return r, nil
	case errors.Is(err, windows.Errno(0)):
		return 0, errors.New(p.Name + " gives no result")
	}
	return 0, fmt.Errorf("%s: %w", p.Name, err)
}

// bytesAt returns a slice over n bytes of memory that Windows owns.
func bytesAt(address uintptr, n int) []byte {
	return unsafe.Slice((*byte)(unsafe.Add(nil, address)), n)
}

func toRectangle(r windows.Rect) image.Rectangle {
	return image.Rect(int(r.Left), int(r.Top), int(r.Right), int(r.Bottom))
}

// toUTF16 converts s to a NUL-terminated string for Windows. The result is empty if s has a NUL.
func toUTF16(s string) *uint16 {
	p, err := windows.UTF16PtrFromString(s)
	if err != nil {
		return new(uint16)
	}
	return p
}

// Indexes of GetSystemMetrics.
const (
	smMousePresent   = 19
	smSwapButton     = 23
	smXVirtualScreen = 76 // then y, width and height
)

func systemMetric(index uintptr) int { return int(int32(callProc(getSystemMetrics, index))) }

// virtualScreen returns the bounds of all monitors together. The primary one's corner is at 0, 0.
func virtualScreen() image.Rectangle {
	at := image.Pt(systemMetric(smXVirtualScreen), systemMetric(smXVirtualScreen+1))
	return image.Rectangle{Min: at, Max: at.Add(image.Pt(systemMetric(smXVirtualScreen+2), systemMetric(smXVirtualScreen+3)))}
}

// useRealPixels turns off the DPI scaling of coordinates and pictures for this process.
func useRealPixels() {
	const perMonitorV2, perMonitor = ^uintptr(3), 2
	if callProc(setProcessDpiAwarenessContext, perMonitorV2) == 0 { // before Windows 10 1703
		callProc(setProcessDpiAwareness, perMonitor)
	}
}

// lockToThread gives the calling goroutine a thread that ends with it: a thread's desktop and
// windows must not pass to other goroutines.
func lockToThread() { runtime.LockOSThread() }

// desktop is the Windows desktop to which a thread is attached. Windows shows one desktop of a
// session at a time, the input desktop: "Default" has the user's programs, and "Winlogon" has the
// log-in screen and UAC prompts.
type desktop struct {
	handle uintptr
	name   string
}

// inputDesktop opens the desktop that is being shown. Only SYSTEM may open Winlogon.
func inputDesktop() (desktop, error) {
	const uoiName = 2
	h, err := tryProc(openInputDesktop, 0, 0, windows.MAXIMUM_ALLOWED)
	if err != nil {
		return desktop{}, err
	}

	var name [256]uint16
	callProc(getUserObjectInformation, h, uoiName, uintptr(unsafe.Pointer(&name)), unsafe.Sizeof(name), 0)
	return desktop{h, windows.UTF16ToString(name[:])}, nil
}

// followInput moves the thread, which must have no window, to the input desktop.
func (d *desktop) followInput() (moved bool, err error) {
	current, err := inputDesktop()
	if err != nil {
		return false, err
	}
	if d.handle != 0 && current.name == d.name {
		current.close()
		return false, nil
	}

	if _, err := tryProc(setThreadDesktop, current.handle); err != nil {
		current.close()
		return false, err
	}

	d.close()
	*d = current
	return true, nil
}

func (d *desktop) close() {
	if d.handle != 0 {
		callProc(closeDesktop, d.handle)
	}
}
