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

// logLines is how many lines of Windows Installer's log are shown after a failure.
const logLines = 20

var msiDLL = windows.NewLazySystemDLL("msi.dll") //nolint:gochecknoglobals // a library

// product identifies the program that an MSI installs. code is its product code, a GUID.
type product struct{ code, version, name string }

// installMSI installs an MSI, unless the same version of its product is already installed.
func (s *programRun) installMSI(ctx context.Context, i installer) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("install %s: %w", i.location, errOrStopped(ctx, err))
		}
	}()

	if p := s.cachedProduct(i); p.code != "" && s.reportIfInstalled(p) {
		return nil
	}

	path, err := s.obtainMSI(ctx, i)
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

	s.cacheProduct(i, p)
	if s.reportIfInstalled(p) {
		return nil
	}

	properties := map[string]string{}
	// If the product is not installed, it needs no further properties. If a newer version is
	// installed, the MSI is refused.
	switch installed := installedVersion(p.code); {
	case installed == "":
	case winpkg.CompareDotted(installed, p.version) > 0:
		return fmt.Errorf("it has %s %s, and %s is installed: remove that first", p.name, p.version, installed)
	default: // a minor upgrade, which keeps the product code
		properties = map[string]string{"REINSTALL": "ALL", "REINSTALLMODE": "vomus"}
	}
	maps.Copy(properties, s.request.properties)

	s.printLine("Installing %s %s.", p.name, p.version)
	askedBefore := s.restartsAsked
	if err := s.runMsiexec(ctx, `/i "`+path+`"`, formatProperties(properties)); err != nil {
		return err
	}
	if installedVersion(p.code) == "" && s.restartsAsked == askedBefore {
		// Some MSIs only wrap another installer, and leave the registration to that installer.
		s.printLine("%s has not registered itself with Windows Installer, so the next run installs it again.", p.name)
	}
	return nil
}

// reportIfInstalled reports whether this version of the product is installed, and if so tells the
// user.
func (s *programRun) reportIfInstalled(p product) bool {
	installed := installedVersion(p.code)
	if installed == "" || winpkg.CompareDotted(installed, p.version) != 0 {
		return false
	}
	s.printLine("%s %s is already installed.", p.name, p.version)
	return true
}

// cacheProduct records which product the MSI with this hash contains, so that a recurring job
// downloads the file only once.
func (s *programRun) cacheProduct(i installer, p product) {
	if i.sum != "" {
		// If this fails, the MSI is only fetched again.
		_ = disk.Save(s.path(i.sum+".product"), []byte(p.code+"\n"+p.version+"\n"+p.name))
	}
}

// cachedProduct returns the product that cacheProduct has recorded for an MSI, or the zero value.
func (s *programRun) cachedProduct(i installer) product {
	data, _ := os.ReadFile(s.path(i.sum + ".product"))
	if lines := strings.Split(string(data), "\n"); len(lines) == 3 {
		return product{lines[0], lines[1], lines[2]}
	}
	return product{}
}

// obtainMSI returns a path of the MSI at which no user can change the file or add to its folder. If
// necessary, it copies or downloads the file to such a place.
//
// The folder matters because Windows Installer takes cabinet files from beside the MSI. It also
// returns to that path for a repair, which any user may ask for, even after the file is gone.
func (s *programRun) obtainMSI(ctx context.Context, i installer) (string, error) {
	// An MSI without a hash must be a local file that only administrators can change. It is used in
	// place if only they can write to its folder too, and is copied otherwise.
	if i.sum == "" {
		path, err := winpkg.TrustedFile(i.location, false)
		switch _, isExposed := errors.AsType[*winpkg.ExposedError](err); {
		case isExposed:
			err = fmt.Errorf(`%w: add %sHASH to the path, or copy the file into C:\Windows\Temp as root`, err, hashMarker)
		case errors.Is(err, os.ErrNotExist):
			err = errors.New("this machine has no such file: copy it there with warren cp")
		}
		if err != nil || winpkg.CheckAdminsOnly(filepath.Dir(path), winpkg.MayWrite) == nil {
			return path, err
		}
		i.location = path
	}

	dir, err := s.scratchDir()
	if err != nil {
		return "", err
	}
	// Keep the file's name, since a minor upgrade must have the same name as the MSI that it
	// upgrades.
	name, _, _ := strings.Cut(i.location, "?")
	if name = filepath.Base(name); !isWord(name, " +._-()") || !strings.EqualFold(filepath.Ext(name), ".msi") {
		name = "installer.msi"
	}
	if dir, err = os.MkdirTemp(dir, ""); err != nil {
		return "", err
	}

	s.printLine("Fetching %s.", i.location)
	return filepath.Join(dir, name), i.copyTo(ctx, s.web, filepath.Join(dir, name))
}

func (s *programRun) scratchDir() (string, error) {
	if s.scratch != "" {
		return s.scratch, nil
	}
	temp, err := winpkg.SystemTemp()
	if err == nil {
		s.scratch, err = os.MkdirTemp(temp, "warren-software-")
	}
	return s.scratch, err
}

func (s *programRun) removeScratch() {
	if s.scratch != "" {
		_ = os.RemoveAll(s.scratch) // a virus scanner may hold a file
	}
}

// runMsiexec runs msiexec without questions and without a restart. After a failure it shows the
// last messages of the log, leaving out the list of properties.
func (s *programRun) runMsiexec(ctx context.Context, operation, properties string) error {
	dir, err := s.scratchDir()
	if err != nil {
		return err
	}

	path := winsys.SystemFile(msiexec)
	log := filepath.Join(dir, rand.Text()+".log")
	code, err := s.runInstaller(ctx, path, operation+` /qn /norestart /liwe "`+log+`" REBOOT=ReallySuppress`+properties)
	if err = s.checkExitCode(path, code, err); err != nil {
		data, _ := os.ReadFile(log) // msiexec may have failed before it wrote a log
		lines := slices.DeleteFunc(strings.Split(string(textfile.DecodeLenient(data)), "\n"), func(line string) bool {
			return strings.TrimSpace(line) == "" || strings.HasPrefix(line, "Property(")
		})
		for _, line := range lines[max(0, len(lines)-logLines):] {
			s.printLine("%.500s", safetext.Line(line))
		}
	}
	return err
}

// msiCall calls the named function of msi.dll, and converts its return code to an error.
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

func utf16Pointer(s string) unsafe.Pointer { return unsafe.Pointer(windows.StringToUTF16Ptr(s)) }

func closeMSI(handle uint32) { _ = msiCall("MsiCloseHandle", uintptr(handle)) }

// readProduct reads the product of an MSI. It opens the file as a database, which runs none of the
// file's code.
func readProduct(path string) (p product, err error) {
	runtime.LockOSThread() // a handle has to be closed by the thread that opened it
	defer runtime.UnlockOSThread()

	const readOnly = 0
	var db uint32
	if err = msiCall("MsiOpenDatabaseW", uintptr(utf16Pointer(path)), readOnly, uintptr(unsafe.Pointer(&db))); err == nil {
		defer closeMSI(db)
		p = product{readProperty(db, "ProductCode"), readProperty(db, "ProductVersion"), readProperty(db, "ProductName")}
	}
	if !isProductCode(p.code) {
		return p, errors.Join(errors.New("the file cannot be read as an MSI: copy it again, or start another kind of installer with warren run"), err)
	}
	return p, nil
}

// readProperty returns a property of an open MSI database, or "" if there is none of that name.
func readProperty(db uint32, name string) string {
	var view, record uint32
	query := "SELECT `Value` FROM `Property` WHERE `Property` = '" + name + "'"
	if msiCall("MsiDatabaseOpenViewW", uintptr(db), uintptr(utf16Pointer(query)), uintptr(unsafe.Pointer(&view))) != nil {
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

// installedVersion returns the installed version of the product with that code, or "" if the
// product is not installed.
func installedVersion(code string) string {
	var value [256]uint16
	size := uint32(len(value))
	if msiCall("MsiGetProductInfoW", uintptr(utf16Pointer(code)), uintptr(utf16Pointer("VersionString")), uintptr(unsafe.Pointer(&value)), uintptr(unsafe.Pointer(&size))) != nil {
		return ""
	}
	return windows.UTF16ToString(value[:])
}
