package winpkg

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The files in testdata have invented programs, in the layout of winget's TableOutput.h and with
// the headings of its translations. They are not recordings.
func readSample(t testing.TB, language string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "winget-"+language+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// progress is what winget before 1.29 writes to a pipe while it updates its source.
const progress = "\r   - \r   \\ \r   | \r  ███▒▒▒▒▒▒  1024 KB / 2.50 MB\r  █████████  2.50 MB / 2.50 MB\r                                  \r"

func describe(programs []*fleetv1.OutdatedProgram) (lines []string) {
	for _, p := range programs {
		line := fmt.Sprintf("%s|%s|%s|%s", PackageName(p), p.GetName(), p.GetInstalled(), p.GetAvailable())
		if p.GetPinned() {
			line += "|pinned"
		}
		lines = append(lines, line)
	}
	return lines
}

func wingetSamples() map[string][]string {
	const git = "winget:Git.Git|Git|2.43.0|2.47.1"
	return map[string][]string{
		"en": {
			git,
			"winget:Example.Runtime.2015+.x64|Example Runtime 2015-2022 Redistributable (…|14.36.32532.0|14.42.34433.0",
			"winget:Example.WebPlatform.HostingBundle.LongTermS…|Example Hosting Bundle|< 8.0.11|8.0.11",
			"winget:Example.Meet|Meet|5.17.11 (34827)|6.3.0 (52884)",
			"winget:Example.Chat|Chat|1.0.9|1.0.10|pinned",
		},
		"de": {git, "winget:Beispiel.Buero|Büro  Größe 3 (64-Bit)|3.1|3.2"},
		"fr": {"winget:Exemple.Editeur|E\u0301diteur d’écran|> 1.9|2.0", git},
		"ja": {"winget:Sample.Editor|サンプル エディタ ｶﾅ|2.4.1|2.4.2", "winget:Sample.LongName|" + strings.Repeat("とても長い名前のプログラム", 3) + "とて…|1.0|1.1", git},
		"zh": {"winget:Shili.Shurufa|示例输入法（64 位）|9.7|9.8", git},
		"ko": {"winget:Yeje.Messenger|예제 메신저|3.4|3.5", git},
		"ru": {"winget:Primer.Odin|Пример № 1|1|2"},
	}
}

func TestWingetIsReadInEachLanguage(t *testing.T) {
	for language, want := range wingetSamples() {
		sample := readSample(t, language)
		for _, output := range []string{sample, progress + strings.ReplaceAll(sample, "\n", "\r\n")} {
			got, err := ParseWinget(output)
			if diff := cmp.Diff(want, describe(got)); err != nil || diff != "" {
				t.Errorf("%s: error %v, -want +got:\n%s", language, err, diff)
			}
		}
	}
}

func TestWingetWithNothingToUpgrade(t *testing.T) {
	for _, output := range []string{
		"No installed package found.\r\n", progress + "Es wurde kein installiertes Paket gefunden.\r\n3 Pakete haben Pins: --include-pinned\r\n",
		"Aucun package installé ne correspond.\n", "インストール済みのパッケージが見つかりませんでした。\n", "找不到与输入条件匹配的程序包。\n",
	} {
		if got, err := ParseWinget(output); err != nil || len(got) > 0 {
			t.Errorf("%q: got %v, %v", output, got, err)
		}
	}

	_, secondTable, _ := strings.Cut(readSample(t, "en"), "available.\n")
	got, err := ParseWinget("No installed package found.\n" + secondTable)
	if diff := cmp.Diff([]string{"winget:Example.Chat|Chat|1.0.9|1.0.10|pinned"}, describe(got)); err != nil || diff != "" {
		t.Errorf("only the second table: error %v, -want +got:\n%s", err, diff)
	}
}

func TestWingetThatIsNotUnderstoodIsNeverAnEmptyList(t *testing.T) {
	german := readSample(t, "de")
	for name, output := range map[string]string{
		"nothing":                     "",
		"only progress":               progress,
		"another sentence":            "Something has happened.\n",
		"another format":              `{"upgrades": []}`,
		"a source that is down":       "Fehler beim Durchsuchen der Quelle: winget\nEs wurde kein installiertes Paket gefunden.\n",
		"a quoted source":             "Errore durante la ricerca: 'winget'\nNon è stato trovato alcun pacchetto installato.\n",
		"an old copy of the source":   "Quelle nicht aktualisiert: winget\n" + german,
		"a row that is out of line":   strings.Replace(german, "Git ", "Git  ", 1),
		"a count that is too high":    strings.Replace(german, "2 Akt", "3 Akt", 1),
		"a table in the wrong coding": strings.Replace(readSample(t, "zh"), "示例", "\xca\xbe\xc0\xfd", 1),
	} {
		if got, err := ParseWinget(output); err == nil {
			t.Errorf("%s: got %v without an error", name, got)
		}
	}
}

func TestWingetThatIsCutLosesNoProgramUnnoticed(t *testing.T) {
	for language, want := range wingetSamples() {
		sample := readSample(t, language)
		for end := range len(sample) {
			if got, err := ParseWinget(sample[:end]); err == nil && len(got) != len(want) {
				t.Errorf("%s, cut after %d bytes: got %q", language, end, describe(got))
			}
		}
	}
}

const chocoSample = "Id|Version|AvailableVersion|Pinned\r\n7zip|23.1.0|24.9.0|false\r\ngit.install|2.43.0|2.47.1|true\r\nin-house|1.0|1.0|false\r\n"

func TestChocoIsRead(t *testing.T) {
	want := []string{"choco:7zip|7zip|23.1.0|24.9.0", "choco:git.install|git.install|2.43.0|2.47.1|pinned", "choco:in-house|in-house|1.0|"}
	got, err := ParseChoco(chocoSample)
	if diff := cmp.Diff(want, describe(got)); err != nil || diff != "" {
		t.Errorf("error %v, -want +got:\n%s", err, diff)
	}

	if got, err = ParseChoco(""); err != nil || len(got) > 0 {
		t.Errorf("no output: got %v, %v", got, err)
	}

	for _, warning := range []string{"Der Remotename konnte nicht aufgel\x94st werden", "リモート名を解決できませんでした", "7zip|23.1.0|24.9"} {
		got, err = ParseChoco(warning + "\r\n" + chocoSample)
		if err == nil || !strings.Contains(err.Error(), warning[:9]) || len(got) != len(want) {
			t.Errorf("%q: got %v, %v", warning, got, err)
		}
	}
}

func FuzzOutdatedPrograms(f *testing.F) {
	f.Add(chocoSample)
	for language := range wingetSamples() {
		f.Add(progress + readSample(f, language))
	}

	f.Fuzz(func(t *testing.T, output string) {
		fromWinget, err := ParseWinget(output)
		if err == nil && len(fromWinget) == 0 && !saysNoneFound(output) {
			t.Error("an empty list, although winget did not say so")
		}

		fromChoco, _ := ParseChoco(output)
		for _, p := range append(fromWinget, fromChoco...) {
			text := p.GetId() + p.GetName() + p.GetInstalled() + p.GetAvailable()
			if p.GetId() == "" || !utf8.ValidString(text) || strings.ContainsAny(text, "\r\n") {
				t.Errorf("got %q", describe([]*fleetv1.OutdatedProgram{p}))
			}
		}
	})
}
