package patch

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/windows/registry"
)

const uninstallKey = `SOFTWARE\Microsoft\Windows\CurrentVersion\Uninstall\`

// TestMain makes a copy of this program a fake of Chocolatey, of winget or of an
// uninstaller. Each notes its arguments in the file calls beside it, and ends with the
// next of the codes in the file codes.
func TestMain(m *testing.M) {
	self := must(os.Executable())
	if strings.HasSuffix(self, ".test.exe") {
		os.Exit(m.Run())
	}
	dir, args := filepath.Dir(self)+`\`, os.Args[1:]
	read := func(name string) string { data, _ := os.ReadFile(dir + name); return string(data) }
	write := func(name, text string) { check(os.WriteFile(dir+name, []byte(text), 0o600)) }
	isChoco := filepath.Base(self) == "choco.exe"
	switch {
	case isChoco && args[0] == "--version":
		fmt.Println("2.4.1")
		return
	case isChoco && args[0] == "list" && len(args) == 2:
		fmt.Print("chocolatey|2.4.1\r\n", read("installed"))
		return
	}
	write("calls", read("calls")+strings.Join(args, " ")+"\n")
	write("temp", os.Getenv("TEMP")+" "+os.Getenv("TMP"))
	write("path", os.Getenv("PATH"))
	first, rest, _ := strings.Cut(read("codes"), " ")
	write("codes", rest)
	code, _ := strconv.ParseUint(first, 0, 32)
	if first == "restart" { // as winget since 1.7, which then ends with 0
		fmt.Print(strings.Repeat("\r  ██▒▒ 50%", 1000), "\rStarten Sie den PC neu, um die Installation abzuschließen.\r\n")
	}
	switch {
	case args[0] == "outdated", args[0] == "upgrade" && args[1] == "--source": // the file outdated has the outputs, between form feeds
		output, later, hasLater := strings.Cut(read("outdated"), "\f")
		fmt.Print(output)
		if hasLater {
			write("outdated", later)
		}
	case code != 0 && code != restartNeeded:
	case isChoco && args[0] == "uninstall":
		write("installed", "")
	case isChoco && args[2] == "--version":
		write("installed", args[1]+"|"+args[3])
	case isChoco:
		write("installed", args[1]+"|2.0")
	case args[0] == "show": // the file scope has what the package's one installer declares
		hash := strings.Repeat("0f", 32)
		fmt.Print("Versionshinweise:\r\n  ", hash, "\r\nInstallationsprogramm:\r\n")
		if scope := read("scope"); scope == "user" || scope == "none" && args[len(args)-2] != "--scope" {
			fmt.Print("  Sha256-Installer: ", hash, "\r\n")
		}
	case args[0] == "/remove":
		check(registry.DeleteKey(registry.LOCAL_MACHINE, uninstallKey+args[1]))
	}
	os.Exit(int(code))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// fakeProgram is the path of one.
type fakeProgram string

func newFakeProgram(path string) fakeProgram {
	check(os.MkdirAll(filepath.Dir(path), 0o700))
	check(os.WriteFile(path, must(os.ReadFile(must(os.Executable()))), 0o700))
	return fakeProgram(path)
}

func (p fakeProgram) file(name string) string { return filepath.Join(filepath.Dir(string(p)), name) }

func (p fakeProgram) endsWith(codes string) {
	check(os.WriteFile(p.file("codes"), []byte(codes), 0o600))
}

func (p fakeProgram) wantCalls(t *testing.T, want ...string) {
	t.Helper()
	got, _ := os.ReadFile(p.file("calls"))
	_ = os.Remove(p.file("calls"))
	if strings.TrimSpace(string(got)) != strings.Join(want, "\n") {
		t.Errorf("called with %q, want %q", got, want)
	}
}

// register lists a program as installed.
func register(t *testing.T, key string, values map[string]string) {
	k, _, err := registry.CreateKey(registry.LOCAL_MACHINE, uninstallKey+key, registry.SET_VALUE)
	check(err)
	defer k.Close()
	t.Cleanup(func() { _ = registry.DeleteKey(registry.LOCAL_MACHINE, uninstallKey+key) })
	for name, value := range values {
		check(k.SetStringValue(name, value))
	}
}

// writeMSI makes a real installer. It puts its property GREETING into the registry, as a
// value of greetingKey, and fails where that is "no".
func writeMSI(path string, p product) {
	const (
		create   = 3
		template = 7
		revision = 9
		pages    = 14
		words    = 15
		isInt    = 3
		isText   = 30
	)
	var db, summary uint32
	check(msiCall("MsiOpenDatabaseW", uintptr(utf16Pointer(path)), create, uintptr(unsafe.Pointer(&db))))
	defer closeMSI(db)
	run := func(query string) {
		var view uint32
		check(msiCall("MsiDatabaseOpenViewW", uintptr(db), uintptr(utf16Pointer(query)), uintptr(unsafe.Pointer(&view))))
		defer closeMSI(view)
		check(msiCall("MsiViewExecute", uintptr(view), 0))
	}
	// A column that begins with # has numbers. The first is the key.
	table := func(name, columns string, rows ...string) {
		var names, typed []string
		for c := range strings.FieldsSeq(columns) {
			kind := " CHAR(255)"
			if c[0] == '#' {
				c, kind = c[1:], " SHORT"
			}
			names = append(names, "`"+c+"`")
			typed = append(typed, "`"+c+"`"+kind)
		}
		run(fmt.Sprintf("CREATE TABLE `%s` (%s PRIMARY KEY %s)", name, strings.Join(typed, ", "), names[0]))
		for _, row := range rows {
			run(fmt.Sprintf("INSERT INTO `%s` (%s) VALUES (%s)", name, strings.Join(names, ", "), row))
		}
	}
	table("Property", "Property Value", "'ProductCode', '"+p.code+"'", "'ProductVersion', '"+p.version+"'", "'ProductName', '"+p.name+"'",
		"'ProductLanguage', '1033'", "'Manufacturer', 'Tests'", "'GREETING', 'none'")
	table("Directory", "Directory Directory_Parent DefaultDir", "'TARGETDIR', '', 'SourceDir'")
	table("Component", "Component ComponentId Directory_ #Attributes Condition KeyPath", "'c', '"+p.code+"', 'TARGETDIR', 260, '', 'r'")
	table("Feature", "Feature Feature_Parent Title Description #Display #Level Directory_ #Attributes", "'f', '', '', '', 0, 1, '', 0")
	table("FeatureComponents", "Feature_ Component_", "'f', 'c'")
	table("Registry", "Registry #Root Key Name Value Component_", "'r', 2, '"+greetingKey+"', 'Greeting', '[GREETING]', 'c'")
	table("LaunchCondition", "Condition Description", `'GREETING <> "no"', 'It needs a greeting.'`)
	var sequence []string
	for i, action := range strings.Fields(`LaunchConditions CostInitialize FileCost CostFinalize InstallValidate InstallInitialize ProcessComponents
		UnpublishFeatures RemoveRegistryValues WriteRegistryValues RegisterProduct PublishFeatures PublishProduct InstallFinalize`) {
		sequence = append(sequence, fmt.Sprintf("'%s', '', %d", action, i+1))
	}
	table("InstallExecuteSequence", "Action Condition #Sequence", sequence...)
	check(msiCall("MsiGetSummaryInformationW", uintptr(db), 0, 4, uintptr(unsafe.Pointer(&summary))))
	defer closeMSI(summary)
	for id, text := range map[uintptr]string{template: "x64;1033", revision: fmt.Sprintf("%s%012s}", p.code[:25], strings.ReplaceAll(p.version, ".", ""))} {
		check(msiCall("MsiSummaryInfoSetPropertyW", uintptr(summary), id, isText, 0, 0, uintptr(utf16Pointer(text))))
	}
	for id, number := range map[uintptr]uintptr{pages: 200, words: 0} {
		check(msiCall("MsiSummaryInfoSetPropertyW", uintptr(summary), id, isInt, number, 0, 0))
	}
	check(msiCall("MsiSummaryInfoPersist", uintptr(summary)))
	check(msiCall("MsiDatabaseCommit", uintptr(db)))
}

const greetingKey = `SOFTWARE\warren-test-product`
