package com

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"unsafe"

	"github.com/go-ole/go-ole"
	"golang.org/x/sys/windows"
)

// keepApartment keeps the multithreaded apartment alive, so that COM's libraries are not loaded and
// unloaded again for each call of Do.
var keepApartment = sync.OnceFunc(func() { //nolint:gochecknoglobals // the apartment is the process's
	if incrementUsage := windows.NewLazySystemDLL("ole32.dll").NewProc("CoIncrementMTAUsage"); incrementUsage.Find() == nil {
		var cookie uintptr
		_, _, _ = incrementUsage.Call(uintptr(unsafe.Pointer(&cookie))) // if this fails, Do is only slower
	}
})

// Do runs work on a thread of the multithreaded apartment. Before it returns, work must release the
// objects that it has created.
func Do(work func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	// S_FALSE is no failure: it means that COM is already set up on this thread.
	if err := ole.CoInitializeEx(0, ole.COINIT_MULTITHREADED); err != nil && Code(err) != uint32(windows.S_FALSE) {
		return fmt.Errorf("start COM: %w", toHRESULT(err))
	}
	defer ole.CoUninitialize()

	keepApartment()
	return work()
}

// Create returns a new object of a class such as "HNetCfg.FwPolicy2". It must be called within Do.
func Create(class string) (*ole.IDispatch, error) {
	id, err := ole.CLSIDFromProgID(class)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", class, toHRESULT(err))
	}

	unknown, err := ole.CreateInstance(id, ole.IID_IUnknown)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", class, toHRESULT(err))
	}
	defer unknown.Release()

	object, err := unknown.QueryInterface(ole.IID_IDispatch)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", class, toHRESULT(err))
	}
	return object, nil
}

// Code returns the HRESULT of a failed COM call, and 0 for any other error. If the object raised an
// exception, Code returns the exception's own code.
func Code(err error) uint32 {
	if hresult, ok := errors.AsType[hresultError](err); ok {
		return uint32(hresult)
	}

	e, ok := errors.AsType[*ole.OleError](err)
	if !ok {
		return 0
	}
	if exception, ok := errors.AsType[ole.EXCEPINFO](e.SubError()); ok && exception.SCODE() != 0 {
		return exception.SCODE()
	}
	return uint32(e.Code())
}

// hresultError is an HRESULT as an error. Its text is the same in every language of Windows.
type hresultError uint32

func (e hresultError) Error() string { return fmt.Sprintf("error 0x%08X", uint32(e)) }

// toHRESULT replaces the error of a COM call by its hresultError. It returns any other error
// unchanged.
func toHRESULT(err error) error {
	if code := Code(err); code != 0 {
		return hresultError(code)
	}
	return err
}
