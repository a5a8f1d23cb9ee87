package platform

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"warren/internal/disk"
	"warren/node/fault"
)

// The owner and the access list do not prove who created the system-wide state folder, because a
// user who controls any folder owned by SYSTEM can move it there. So the folder holds a secret
// whose hash is in the registry, which only administrators can write.
const (
	originFile  = "origin"
	originKey   = `SOFTWARE\warren`
	originValue = "StateFolder"
	// anyOrigin is the value by which an administrator vouches for a restored folder.
	anyOrigin = "any"
)

// recordOrigin stores a new secret in a folder that this process has just created, and its hash in
// the registry.
func (d Dir) recordOrigin() error {
	secret := []byte(rand.Text())
	f, err := os.Create(d.Path(originFile))
	if err != nil {
		return explainOSError(err, "write", d.Path(originFile))
	}
	_, err = f.Write(secret)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return explainOSError(err, "write", d.Path(originFile))
	}

	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, originKey, registry.SET_VALUE|registry.QUERY_VALUE)
	if err == nil {
		defer key.Close()
		err = key.SetStringValue(originValue, fmt.Sprintf("%x", sha256.Sum256(secret)))
	}
	if err != nil {
		return fmt.Errorf(`write HKLM\%s: %w`, originKey, err)
	}

	// Flush the registry before any key is stored in the folder. Otherwise a power failure could
	// lose the hash, and the folder would no longer be trusted.
	_, _, _ = windows.NewLazySystemDLL("advapi32.dll").NewProc("RegFlushKey").Call(uintptr(key))
	return nil
}

// checkOrigin refuses a folder that warren has not made on this machine.
func (d Dir) checkOrigin() error {
	var recorded string
	if key, err := registry.OpenKey(registry.LOCAL_MACHINE, originKey, registry.QUERY_VALUE); err == nil {
		recorded, _, _ = key.GetStringValue(originValue) // a missing value matches no secret
		_ = key.Close()
	}

	var secret []byte
	err := disk.RetryRead(func() (err error) {
		secret, err = os.ReadFile(d.Path(originFile))
		return err
	})

	if recorded == anyOrigin {
		return nil
	}
	if err == nil && recorded == fmt.Sprintf("%x", sha256.Sum256(secret)) {
		return nil
	}
	return fault.New(fault.Denied, "state folder %s was not made by warren on this machine", d).
		Try(`reg add HKLM\%s /v %s /d %s /f if you put it there yourself; else warren join LINK, which sets it aside`, originKey, originValue, anyOrigin).Because("foreign")
}
