package script

import (
	"embed"
	"path"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

//go:embed starter/*.sh starter/*.ps1
var starters embed.FS

// windowsSuffix ends the name of a starter script for Windows. Its counterpart for Linux has the
// same name without the suffix.
const windowsSuffix = "-windows"

// Starters returns the built-in scripts, sorted by name.
func Starters() (out []*jobv1.LibraryScript) {
	files, _ := starters.ReadDir("starter") // reading an embedded directory cannot fail
	for _, f := range files {
		out = append(out, Starter(NameOf(f.Name())))
	}
	slices.SortFunc(out, func(a, b *jobv1.LibraryScript) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}

// Starter returns the built-in script with the given name, or nil.
func Starter(name string) *jobv1.LibraryScript {
	file := name + ".sh"
	if strings.HasSuffix(name, windowsSuffix) {
		file = name + ".ps1"
	}

	text, err := starters.ReadFile("starter/" + file)
	if err != nil {
		return nil
	}
	s, err := Parse(path.Ext(file), string(text))
	if err != nil { // A test checks that every starter script parses.
		return nil
	}

	s.Name = name
	s.Starter = true
	return s
}

// starterOf returns the starter script whose text w runs, under whatever name, or nil.
func starterOf(w *jobv1.Work) *jobv1.LibraryScript {
	text, err := normaliseText(w.GetScript().GetText())
	if err != nil {
		return nil
	}

	files, _ := starters.ReadDir("starter") // reading an embedded directory cannot fail
	for _, f := range files {
		if starterText, _ := starters.ReadFile("starter/" + f.Name()); string(starterText) == text {
			return Starter(NameOf(f.Name()))
		}
	}
	return nil
}

// IsStarter reports whether w runs a starter script.
func IsStarter(w *jobv1.Work) bool { return starterOf(w) != nil }

// ChangesMachine reports whether w runs a starter script other than as a dry run.
func ChangesMachine(w *jobv1.Work) bool {
	isDryRun := w.GetParameters()["DRY_RUN"] == "yes" && !slices.Contains(w.GetSecrets(), "DRY_RUN")
	return !isDryRun && IsStarter(w)
}

// Counterpart returns the name of the starter script to run instead of w on the given operating
// system. It returns "" unless w runs a starter script for the other system.
func Counterpart(w *jobv1.Work, system string) string {
	switch s := starterOf(w); {
	case s.GetSystem() == Linux && system == Windows:
		return s.GetName() + windowsSuffix
	case s.GetSystem() == Windows && system == Linux:
		return strings.TrimSuffix(s.GetName(), windowsSuffix)
	}
	return ""
}
