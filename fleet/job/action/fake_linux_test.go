package action

func (f *fakeMachine) put(name, text string) {
	f.t.Helper()
	if err := f.writeFile(name, text, 0o644); err != nil {
		f.t.Fatal(err)
	}
}

// logged checks what fake programs have added to the file "log" since its last call.
func (f *fakeMachine) logged(want string) {
	f.t.Helper()
	equal(f.t, f.readText("log"), want)
	f.put("log", "")
}
