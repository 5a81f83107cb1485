package document

// The corrections of feature level 6. Each completes the warning that a render gives below that level.
const (
	fixSeparator = "#--- with trailing white space will start a document, as in Spring Boot; remove the white space"
	fixCondition = "a condition such as onProfile will count, and of repeated ones only the last, as in Spring Boot; write on-profile once"
	fixEmpty     = `a name without a value will be empty and delete nothing, as in Spring Boot; write "", or remove the name`
	fixNewName   = "a new name without a value will stay in the result; give it a value, or remove it"
	fixSpelling  = "this field will also override its other spellings, as in Spring Boot; spell it alike in all sources"
	fixDocuments = "a file of a tree without profile conditions will keep its documents; to merge them, use key"
	fixReference = "this variable will follow those that it uses; define them earlier in the first source, or write their values"
)

// corrects reports whether a correction applies. If not, it warns of the coming change.
func (f *fileMerge) corrects(at *node, fix string) bool {
	if !f.options.Corrected {
		f.warn(at, "from feature level 6, "+fix)
	}
	return f.options.Corrected
}

func (f *fileMerge) warn(at *node, cause string) {
	f.notes.addAt(at.from.part.Key, int(at.line), cause)
}
