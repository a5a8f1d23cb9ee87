package win32

import (
	"errors"
	"fmt"
	"image"
	"slices"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/screen"
	"warren/session/screen/raster"
)

// This file captures the screen with the DXGI Desktop Duplication API, by calling COM directly.

// The indexes of COM methods in their interfaces' vtables (dxgi.h, dxgi1_2.h, d3d11.h).
const (
	unknownQueryInterface = 0
	unknownRelease        = 2

	factoryEnumAdapters1  = 12
	adapterEnumOutputs    = 7
	outputGetDesc         = 7
	outputDuplicateOutput = 22

	duplicationGetDesc            = 7
	duplicationAcquireNextFrame   = 8
	duplicationGetFrameDirtyRects = 9
	duplicationGetFrameMoveRects  = 10
	duplicationReleaseFrame       = 14

	deviceCreateTexture2D = 5
	textureGetDesc        = 10
	contextMap            = 14
	contextUnmap          = 15
	contextCopyResource   = 47
)

// IDs of interfaces.
const (
	iidFactory1  = "{770aae78-f26f-4dba-a829-253c83d1b387}"
	iidOutput1   = "{00cddea8-939b-4b83-a340-a685226666cc}"
	iidTexture2D = "{6f15aaf2-d208-4e89-9ab4-489535d34f9c}"
)

func parseGUID(id string) *windows.GUID {
	g, _ := windows.GUIDFromString(id) // one of the constants above
	return &g
}

// hresult is the error code of a failed COM method.
type hresult uint32

const (
	eNotImpl        hresult = 0x80004001
	eNoInterface    hresult = 0x80004002
	dxgiUnsupported hresult = 0x887a0004
	dxgiAccessLost  hresult = 0x887a0026
	dxgiWaitTimeout hresult = 0x887a0027
)

func (h hresult) Error() string {
	if h == dxgiAccessLost {
		return "access to the desktop was lost"
	}
	return fmt.Sprintf("error 0x%08X", uint32(h))
}

func (h hresult) Is(target error) bool {
	isUnsupported := h == eNotImpl || h == eNoInterface || h == dxgiUnsupported
	return target == errors.ErrUnsupported && isUnsupported
}

func checkHRESULT(r uintptr) error {
	if int32(r) < 0 {
		return hresult(r)
	}
	return nil
}

// comObject is a pointer to a COM interface, or 0.
type comObject uintptr

// callMethod calls a method by its vtable index. For a void method the error is meaningless.
//
//go:uintptrescapes
func (o comObject) callMethod(method int, args ...uintptr) error {
	table := *(*unsafe.Pointer)(unsafe.Add(nil, o))
	r, _, _ := syscall.SyscallN(*(*uintptr)(unsafe.Add(table, method*int(unsafe.Sizeof(o)))), append([]uintptr{uintptr(o)}, args...)...)
	return checkHRESULT(r)
}

func (o comObject) queryInterface(iid *windows.GUID) (other comObject, err error) {
	err = o.callMethod(unknownQueryInterface, uintptr(unsafe.Pointer(iid)), uintptr(unsafe.Pointer(&other)))
	return other, err
}

func (o comObject) release() {
	if o != 0 {
		_ = o.callMethod(unknownRelease)
	}
}

// forEach calls f with each object that an enumerating method returns.
func (o comObject) forEach(method int, f func(comObject) error) error {
	for i := uintptr(0); ; i++ {
		var item comObject
		if o.callMethod(method, i, uintptr(unsafe.Pointer(&item))) != nil { // the end of the list
			return nil
		}
		err := f(item)
		item.release()
		if err != nil {
			return err
		}
	}
}

// outputs holds the duplications of all monitors. It copies their frames into one picture of the
// whole screen, and implements duplicator.
type outputs []*output

// output is one monitor's duplication, with a device of its own adapter.
type output struct {
	bounds          image.Rectangle // within the shared picture
	rotation        raster.Rotation
	device, context comObject
	duplication     comObject
	staging         comObject // a texture that the CPU can read
	iidTexture      *windows.GUID
}

// openDuplication opens Desktop Duplication on the thread's desktop, for all monitors or none.
func openDuplication(screenBounds image.Rectangle, monitors []screen.Monitor) (duplicator, error) {
	if err := errors.Join(createDXGIFactory1.Find(), d3d11CreateDevice.Find()); err != nil {
		return nil, fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}

	var factory comObject
	if err := checkHRESULT(callProc(createDXGIFactory1, uintptr(unsafe.Pointer(parseGUID(iidFactory1))), uintptr(unsafe.Pointer(&factory)))); err != nil {
		return nil, fmt.Errorf("CreateDXGIFactory1: %w: %w", errors.ErrUnsupported, err)
	}
	defer factory.release()

	var all outputs
	missing := slices.Clone(monitors)
	err := factory.forEach(factoryEnumAdapters1, func(adapter comObject) error {
		return adapter.forEach(adapterEnumOutputs, func(dxgiOutput comObject) error {
			var desc struct { // DXGI_OUTPUT_DESC
				_        [32]uint16
				bounds   windows.Rect
				attached int32
				_        uint32
				_        uintptr
			}
			if err := dxgiOutput.callMethod(outputGetDesc, uintptr(unsafe.Pointer(&desc))); err != nil {
				return fmt.Errorf("GetDesc: %w", err)
			}

			o := &output{bounds: toRectangle(desc.bounds).Sub(screenBounds.Min), iidTexture: parseGUID(iidTexture2D)}
			i := slices.IndexFunc(missing, func(m screen.Monitor) bool { return m.Bounds == o.bounds })
			if desc.attached == 0 || i < 0 { // switched off, or a mirror of another monitor
				return nil
			}
			all = append(all, o)
			missing = slices.Delete(missing, i, i+1)
			return o.open(adapter, dxgiOutput)
		})
	})

	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("no adapter has the monitor %s", missing[0].Name)
	}
	if err != nil {
		all.close()
		return nil, err
	}
	return all, nil
}

func (o *output) open(adapter, dxgiOutput comObject) error {
	const sdkVersion = 7
	err := checkHRESULT(callProc(d3d11CreateDevice, uintptr(adapter), 0, 0, 0, 0, 0, sdkVersion,
		uintptr(unsafe.Pointer(&o.device)), 0, uintptr(unsafe.Pointer(&o.context))))
	if err != nil {
		return fmt.Errorf("D3D11CreateDevice: %w", err)
	}

	output1, err := dxgiOutput.queryInterface(parseGUID(iidOutput1))
	if err != nil {
		return fmt.Errorf("IDXGIOutput1: %w", err)
	}
	defer output1.release()
	if err := output1.callMethod(outputDuplicateOutput, uintptr(o.device), uintptr(unsafe.Pointer(&o.duplication))); err != nil {
		return fmt.Errorf("DuplicateOutput: %w", err)
	}

	var desc struct { // DXGI_OUTDUPL_DESC
		_        [7]uint32
		rotation raster.Rotation
		_        int32
	}
	_ = o.duplication.callMethod(duplicationGetDesc, uintptr(unsafe.Pointer(&desc)))
	o.rotation = desc.rotation
	return nil
}

func (all outputs) copyChanges(into raster.Picture) (damage []image.Rectangle, err error) {
	for _, o := range all {
		changed, err := o.copyChanges(into)
		damage = append(damage, changed...)
		if err != nil {
			return damage, err
		}
	}
	return damage, nil
}

func (all outputs) close() {
	for _, o := range all {
		for _, item := range []comObject{o.staging, o.duplication, o.context, o.device} {
			item.release()
		}
	}
}

// frameInfo is a DXGI_OUTDUPL_FRAME_INFO.
type frameInfo struct {
	presented    int64 // 0: only the pointer has changed
	_            int64
	_            [6]uint32
	metadataSize uint32
	_            uint32
}

// textureDesc is a D3D11_TEXTURE2D_DESC.
type textureDesc struct {
	width, height, mipLevels, arraySize, format, samples, quality, usage, bind, cpuAccess, misc uint32
}

// copyChanges copies the changed areas of the pending frame, if there is one, into the picture.
func (o *output) copyChanges(into raster.Picture) (damage []image.Rectangle, err error) {
	var info frameInfo
	var resource comObject
	err = o.duplication.callMethod(duplicationAcquireNextFrame, 0, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&resource)))
	if errors.Is(err, dxgiWaitTimeout) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("AcquireNextFrame: %w", err)
	}
	defer o.duplication.callMethod(duplicationReleaseFrame) //nolint:errcheck // acquiring the next frame reports a failure
	defer resource.release()
	if info.presented == 0 {
		return nil, nil
	}

	// The frame is not rotated like the monitor. Copy all of it if it is the first, or if its
	// changes are unknown.
	size := o.rotation.Turned(o.bounds.Size())
	parts, err := o.changedRects(info.metadataSize)
	if err != nil || len(parts) == 0 || o.staging == 0 {
		parts = []image.Rectangle{{Max: size}}
	}
	if err := o.copyToStaging(resource, size); err != nil {
		return nil, err
	}

	var mapped struct { // D3D11_MAPPED_SUBRESOURCE
		address uintptr
		pitch   uint32
		_       uint32
	}
	const mapRead = 1
	if err := o.context.callMethod(contextMap, uintptr(o.staging), 0, mapRead, 0, uintptr(unsafe.Pointer(&mapped))); err != nil {
		return nil, fmt.Errorf("map a frame: %w", err)
	}
	defer o.context.callMethod(contextUnmap, uintptr(o.staging), 0) //nolint:errcheck // it returns nothing

	// Rotate each changed part into the monitor's place in the picture.
	frame := raster.Picture{Pix: bytesAt(mapped.address, int(mapped.pitch)*(size.Y-1)+4*size.X), Stride: int(mapped.pitch), Size: size}
	for _, r := range parts {
		damage = append(damage, into.Lay(frame, r, o.rotation, o.bounds.Min))
	}
	return damage, nil
}

// changedRects returns the areas in which a frame differs from the last, before rotation. Moved
// areas count as changed: the frame has their pixels too, and the encoder detects the move again.
func (o *output) changedRects(metadataSize uint32) (parts []image.Rectangle, err error) {
	type move struct { // DXGI_OUTDUPL_MOVE_RECT
		_  [2]int32
		to windows.Rect
	}
	const moveSize, rectSize = uint32(unsafe.Sizeof(move{})), uint32(unsafe.Sizeof(windows.Rect{}))

	moves := make([]move, metadataSize/moveSize+1)
	dirty := make([]windows.Rect, metadataSize/rectSize+1)
	var used uint32
	if err := o.duplication.callMethod(duplicationGetFrameMoveRects, uintptr(metadataSize), uintptr(unsafe.Pointer(&moves[0])), uintptr(unsafe.Pointer(&used))); err != nil {
		return nil, err
	}
	for _, m := range moves[:min(used, metadataSize)/moveSize] {
		parts = append(parts, toRectangle(m.to))
	}

	if err := o.duplication.callMethod(duplicationGetFrameDirtyRects, uintptr(metadataSize), uintptr(unsafe.Pointer(&dirty[0])), uintptr(unsafe.Pointer(&used))); err != nil {
		return nil, err
	}
	for _, r := range dirty[:min(used, metadataSize)/rectSize] {
		parts = append(parts, toRectangle(r))
	}
	return parts, nil
}

// copyToStaging copies a frame, which must have the given size, into the staging texture.
func (o *output) copyToStaging(resource comObject, size image.Point) error {
	texture, err := resource.queryInterface(o.iidTexture)
	if err != nil {
		return fmt.Errorf("ID3D11Texture2D: %w", err)
	}
	defer texture.release()

	const (
		bgra         = 87
		usageStaging = 3
		cpuRead      = 0x20000
	)
	var desc textureDesc
	_ = texture.callMethod(textureGetDesc, uintptr(unsafe.Pointer(&desc)))
	if desc.format != bgra || image.Pt(int(desc.width), int(desc.height)) != size {
		return fmt.Errorf("a frame of %d by %d pixels in format %d, for a monitor of %v", desc.width, desc.height, desc.format, o.bounds.Size())
	}

	if o.staging == 0 {
		desc.usage = usageStaging
		desc.bind = 0
		desc.cpuAccess = cpuRead
		desc.misc = 0
		if err := o.device.callMethod(deviceCreateTexture2D, uintptr(unsafe.Pointer(&desc)), 0, uintptr(unsafe.Pointer(&o.staging))); err != nil {
			return fmt.Errorf("CreateTexture2D: %w", err)
		}
	}

	_ = o.context.callMethod(contextCopyResource, uintptr(o.staging), uintptr(texture))
	return nil
}
