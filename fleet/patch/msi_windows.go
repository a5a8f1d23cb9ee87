package patch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winpkg"
	"warren/fleet/internal/winsys"
	"warren/internal/disk"
	"warren/internal/safetext"
	"warren/internal/textfile"
)

// logLines is how much of Windows Installer's log a failure shows.
const logLines = 20

var msiDLL = windows.NewLazySystemDLL("msi.dll") //nolint:gochecknoglobals // a library

// product is what an MSI installs.
type product struct{ code, version, name string }

func (s *setup) installMSI(ctx context.Context, i installer) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("install %s: %w", i.location, orStopped(ctx, err))
		}
	}()
	if p := s.recall(i); p.code != "" && s.present(p) {
		return nil
	}
	path, err := s.obtain(ctx, i)
	if err != nil {
		return err
	}
	p, err := readProduct(path)
	if err != nil {
		return err
	}
	if strings.EqualFold(p.name, "warren") {
		return errors.New("it is warren's own installer: use warren update")
	}
	s.remember(i, p)
	if s.present(p) {
		return nil
	}
	properties := map[string]string{}
	switch have := installedVersion(p.code); {
	case have == "":
	case winpkg.CompareDotted(have, p.version) > 0:
		return fmt.Errorf("it has %s %s, and %s is installed: remove that first", p.name, p.version, have)
	default: // a minor upgrade, which keeps the product code
		properties = map[string]string{"REINSTALL": "ALL", "REINSTALLMODE": "vomus"}
	}
	maps.Copy(properties, s.request.properties)
	s.say("Installing %s %s.", p.name, p.version)
	if err := s.msiexec(ctx, `/i "`+path+`"`, propertyWords(properties)); err != nil {
		return err
	}
	if installedVersion(p.code) == "" && s.restartsAsked == 0 {
		// Some MSIs only wrap another installer, and leave the listing to that.
		s.say("%s has not registered itself with Windows Installer, so the next run installs it again.", p.name)
	}
	return nil
}

// present says so if the product is installed in this version.
func (s *setup) present(p product) bool {
	have := installedVersion(p.code)
	if have == "" || winpkg.CompareDotted(have, p.version) != 0 {
		return false
	}
	s.say("%s %s is already installed.", p.name, p.version)
	return true
}

// remember notes what a sum stands for, so that a recurring job downloads only once.
func (s *setup) remember(i installer, p product) {
	if i.sum != "" {
		_ = disk.Save(s.path(i.sum+".product"), []byte(p.code+"\n"+p.version+"\n"+p.name)) // else it is fetched again
	}
}

func (s *setup) recall(i installer) product {
	data, _ := os.ReadFile(s.path(i.sum + ".product"))
	if lines := strings.Split(string(data), "\n"); len(lines) == 3 {
		return product{lines[0], lines[1], lines[2]}
	}
	return product{}
}

// obtain returns the path of a file that no user can change, in a folder to which none can
// add. Windows Installer takes cabinets from beside it, and goes back to that path for a
// repair, which any user may ask for, also after the file is gone.
func (s *setup) obtain(ctx context.Context, i installer) (string, error) {
	if i.sum == "" {
		path, err := winpkg.TrustedFile(i.location, false)
		switch _, exposed := errors.AsType[*winpkg.ExposedError](err); {
		case exposed:
			err = fmt.Errorf(`%w: add %sHASH to the path, or copy the file into C:\Windows\Temp as root`, err, pinMark)
		case errors.Is(err, os.ErrNotExist):
			err = errors.New("this machine has no such file: copy it there with warren cp")
		}
		if err != nil || winpkg.OnlyAdministrators(filepath.Dir(path), winpkg.MayWrite) == nil {
			return path, err
		}
		i.location = path
	}
	dir, err := s.scratchDir()
	if err != nil {
		return "", err
	}
	// A minor upgrade has to have the name of the file that it follows.
	name, _, _ := strings.Cut(i.location, "?")
	if name = filepath.Base(name); !spelled(name, " +._-()") || !strings.EqualFold(filepath.Ext(name), ".msi") {
		name = "installer.msi"
	}
	if dir, err = os.MkdirTemp(dir, ""); err != nil {
		return "", err
	}
	s.say("Fetching %s.", i.location)
	return filepath.Join(dir, name), i.copyTo(ctx, s.web, filepath.Join(dir, name))
}

func (s *setup) scratchDir() (string, error) {
	if s.scratch != "" {
		return s.scratch, nil
	}
	temp, err := winpkg.SystemTemp()
	if err == nil {
		s.scratch, err = os.MkdirTemp(temp, "warren-software-")
	}
	return s.scratch, err
}

func (s *setup) removeScratch() {
	if s.scratch != "" {
		_ = os.RemoveAll(s.scratch) // a virus scanner may hold a file
	}
}

// msiexec asks nothing and restarts nothing. After a failure it shows the end of the log,
// which has messages only, and not the list of properties.
func (s *setup) msiexec(ctx context.Context, order, properties string) error {
	dir, err := s.scratchDir()
	if err != nil {
		return err
	}
	path := winsys.SystemFile(msiexec)
	log := filepath.Join(dir, rand.Text()+".log")
	code, err := s.transact(ctx, path, order+` /qn /norestart /liwe "`+log+`" REBOOT=ReallySuppress`+properties)
	if err = s.judge(path, code, err); err != nil {
		data, _ := os.ReadFile(log) // it may have failed before it wrote one
		lines := slices.DeleteFunc(strings.Split(string(textfile.ByMark(data)), "\n"), func(line string) bool {
			return strings.TrimSpace(line) == "" || strings.HasPrefix(line, "Property(")
		})
		for _, line := range lines[max(0, len(lines)-logLines):] {
			s.say("%.500s", safetext.Line(line))
		}
	}
	return err
}

// msiCall calls a function that returns an error code.
//
//go:uintptrescapes
func msiCall(name string, args ...uintptr) error {
	proc := msiDLL.NewProc(name)
	if err := proc.Find(); err != nil {
		return err
	}
	if code, _, _ := proc.Call(args...); uint32(code) != 0 {
		return windows.Errno(uint32(code))
	}
	return nil
}

func wide(s string) unsafe.Pointer { return unsafe.Pointer(windows.StringToUTF16Ptr(s)) }

func closeMSI(handle uint32) { _ = msiCall("MsiCloseHandle", uintptr(handle)) }

// readProduct opens the file as a database, which runs none of its code.
func readProduct(path string) (p product, err error) {
	runtime.LockOSThread() // a handle has to be closed by the thread that opened it
	defer runtime.UnlockOSThread()
	const readOnly = 0
	var db uint32
	if err = msiCall("MsiOpenDatabaseW", uintptr(wide(path)), readOnly, uintptr(unsafe.Pointer(&db))); err == nil {
		defer closeMSI(db)
		p = product{property(db, "ProductCode"), property(db, "ProductVersion"), property(db, "ProductName")}
	}
	if !isProductCode(p.code) {
		return p, errors.Join(errors.New("the file cannot be read as an MSI: copy it again, or start another kind of installer with warren run"), err)
	}
	return p, nil
}

// property is empty where the database has none of that name.
func property(db uint32, name string) string {
	var view, record uint32
	query := "SELECT `Value` FROM `Property` WHERE `Property` = '" + name + "'"
	if msiCall("MsiDatabaseOpenViewW", uintptr(db), uintptr(wide(query)), uintptr(unsafe.Pointer(&view))) != nil {
		return ""
	}
	defer closeMSI(view)
	if msiCall("MsiViewExecute", uintptr(view), 0) != nil || msiCall("MsiViewFetch", uintptr(view), uintptr(unsafe.Pointer(&record))) != nil {
		return ""
	}
	defer closeMSI(record)
	var value [1024]uint16
	size := uint32(len(value))
	if msiCall("MsiRecordGetStringW", uintptr(record), 1, uintptr(unsafe.Pointer(&value)), uintptr(unsafe.Pointer(&size))) != nil {
		return ""
	}
	return safetext.WithoutControls(windows.UTF16ToString(value[:]))
}

// installedVersion is empty for a product that is not installed.
func installedVersion(code string) string {
	var value [256]uint16
	size := uint32(len(value))
	if msiCall("MsiGetProductInfoW", uintptr(wide(code)), uintptr(wide("VersionString")), uintptr(unsafe.Pointer(&value)), uintptr(unsafe.Pointer(&size))) != nil {
		return ""
	}
	return windows.UTF16ToString(value[:])
}
