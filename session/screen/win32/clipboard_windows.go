package win32

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/screen/copies"
	"warren/session/screen/raster"
	"warren/session/screen/words"
)

const (
	cfDIB         = 8
	cfUnicodeText = 13
	// clipboardEvery is how often is looked whether something was copied.
	clipboardEvery = 100 * time.Millisecond
	// One program at a time has the clipboard open. It is tried so often, with a pause between.
	openTries = 40
	openPause = 25
)

var errCopyTooLarge = errors.New("the copy is too large")

// clipboard is the session's, for all of its desktops. It has a thread of its own, since
// reading waits for the program that has copied.
type clipboard struct {
	node *reporter
	seen uintptr // the sequence number of what was reported or put there last
}

func format(name string) uintptr {
	return call(registerClipboardFormat, uintptr(unsafe.Pointer(wide(name))))
}

// run takes opCopy and opWatch.
func (c *clipboard) run(requests <-chan request) {
	ownThread()
	var tick <-chan time.Time
	for {
		select {
		case r := <-requests:
			var err error
			if r.Op == opWatch {
				tick = time.Tick(clipboardEvery)
			} else if err = c.put(r.Copy); err != nil {
				err = refusal{words.NotCopied.Say(err.Error())}
			}
			c.seen = call(getClipboardSequenceNumber) // a paste that follows must not find it open
			c.node.answer(r, err)
		case <-tick:
			c.look()
		}
	}
}

// withClipboard calls f while the clipboard is open. Its owner is a window that lasts no
// longer: other programs would wait for a thread that takes no messages.
func withClipboard(f func() error) error {
	const messageOnly = ^uintptr(2)
	owner, err := try(createWindowEx, 0, uintptr(unsafe.Pointer(wide("STATIC"))), 0, 0, 0, 0, 0, 0, messageOnly, 0, 0, 0)
	if err != nil {
		return err
	}
	defer call(destroyWindow, owner)
	for range openTries {
		if call(openClipboard, owner) != 0 {
			defer call(closeClipboard)
			return f()
		}
		pump(openPause)
	}
	return errors.New("another program keeps the clipboard open")
}

// put replaces what the clipboard has.
func (c *clipboard) put(content copies.Content) (err error) {
	formats := map[uintptr][]byte{}
	if content.Mime == copies.PNG {
		formats[format("PNG")] = content.Data
		if formats[cfDIB], err = raster.DIB(content.Data); err != nil {
			return err
		}
	} else {
		text := strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n", "\x00", "").Replace(string(content.Data))
		formats[cfUnicodeText], _ = binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text+"\x00")))
	}
	// It may be a technician's password: not for the user's history, nor their other machines.
	formats[format("CanIncludeInClipboardHistory")] = make([]byte, 4)
	formats[format("CanUploadToCloudClipboard")] = make([]byte, 4)
	formats[format(ourCopy)] = binary.LittleEndian.AppendUint32(nil, windows.GetCurrentProcessId())
	return withClipboard(func() error {
		_, err := try(emptyClipboard)
		for f, data := range formats {
			if err == nil {
				err = setData(f, data)
			}
		}
		return err
	})
}

// ourCopy is a format that holds the process ID of the helper that has filled the clipboard,
// so that a viewer is not sent its own copy when Windows adds a format to it.
const ourCopy = "warren helper"

func setData(format uintptr, data []byte) error {
	const moveable = 2
	h, err := try(globalAlloc, moveable, uintptr(len(data)))
	if err != nil {
		return err
	}
	address, err := try(globalLock, h)
	if err == nil {
		copy(memory(address, len(data)), data)
		call(globalUnlock, h)
		_, err = try(setClipboardData, format, h)
	}
	if err != nil {
		call(globalFree, h)
	}
	return err
}

// data is what the open clipboard has in a format, or nil.
func data(format uintptr, most int) ([]byte, error) {
	h := call(getClipboardData, format)
	if h == 0 {
		return nil, nil
	}
	size := int(call(globalSize, h))
	if size > most {
		return nil, errCopyTooLarge
	}
	address, err := try(globalLock, h)
	if err != nil {
		return nil, err
	}
	defer call(globalUnlock, h)
	return slices.Clone(memory(address, size)), nil
}

// look reports what was copied since the last time.
func (c *clipboard) look() {
	if call(getClipboardSequenceNumber) == c.seen {
		return
	}
	var found uintptr
	var raw []byte
	err := withClipboard(func() (err error) {
		found, raw, err = read()
		c.seen = call(getClipboardSequenceNumber) // what is rendered on demand counts too
		return err
	})
	var content copies.Content
	if err == nil && raw != nil {
		content, err = convert(found, raw)
	}
	switch {
	case errors.Is(err, errCopyTooLarge), errors.Is(err, raster.ErrTooLarge), len(content.Data) > maxCopy:
		c.node.report(report{Note: words.CopyStaysThere.Say(strconv.Itoa(maxCopy >> 20))})
	case err == nil && len(content.Data) > 0 && content.Check() == nil:
		c.node.report(report{Copy: content})
	}
}

// read gives the open clipboard's text, else its picture. Password managers mark what is not
// for programs that watch the clipboard.
func read() (found uintptr, raw []byte, err error) {
	by, _ := data(format(ourCopy), 64)
	if len(by) >= 4 && binary.LittleEndian.Uint32(by) == windows.GetCurrentProcessId() ||
		call(isClipboardFormatAvailable, format("ExcludeClipboardContentFromMonitorProcessing")) != 0 {
		return 0, nil, nil
	}
	for _, f := range []struct {
		format uintptr
		most   int
	}{{cfUnicodeText, 4 * maxCopy}, {format("PNG"), maxCopy}, {cfDIB, 4*raster.MaxCopied + 4096}} {
		if raw, err = data(f.format, f.most); raw != nil || err != nil {
			return f.format, raw, err
		}
	}
	return 0, nil, nil
}

func convert(format uintptr, raw []byte) (copies.Content, error) {
	switch format {
	case cfUnicodeText:
		units := make([]uint16, len(raw)/2)
		_, err := binary.Decode(raw, binary.LittleEndian, units)
		text := strings.ReplaceAll(windows.UTF16ToString(units), "\r\n", "\n")
		return copies.Content{Mime: copies.Text, Data: []byte(strings.ToValidUTF8(text, "\ufffd"))}, err
	case cfDIB:
		encoded, err := raster.PNG(raw)
		return copies.Content{Mime: copies.PNG, Data: encoded}, err
	}
	return copies.Content{Mime: copies.PNG, Data: raw}, nil
}
