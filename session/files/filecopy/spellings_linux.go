package filecopy

type spellings struct{}

func (spellings) admit(folder, string) error { return nil }
