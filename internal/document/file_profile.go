package document

import (
	"errors"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/internal/springboot"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// This file selects documents by Spring profile, as Spring Boot does. In this source file, the second document
// has a condition, so pool is 32 with the profile prod, and 8 with any other:
//
//	pool: 8
//	---
//	spring.config.activate.on-profile: prod
//	pool: 32

// selectDocuments returns the documents that the profile selects, and removes their conditions.
func (f *fileMerge) selectDocuments() (active []*tree.Document, err error) {
	if second := f.secondUnconditionalDocument(); second != nil {
		f.warn(second, warnOneDocument)
	}
	if f.options.Profile == "" {
		return f.Documents, f.checkNeedsNoProfile()
	}

	if err := f.checkProfileBytes(); err != nil {
		return nil, err
	}
	f.warnOfConditionalDefault()
	profiles, addingFields := f.activeProfiles()
	f.checkProfiles(profiles, addingFields)

	for _, doc := range f.Documents {
		isActive, err := isActive(doc, profiles)
		if err != nil {
			return nil, err
		}
		if !isActive {
			continue
		}
		if platform := doc.ActivationValues(springboot.OnPlatform); len(platform) > 0 {
			return nil, platformError(platform[0])
		}
		// A condition that stayed in the merged file would apply to all of its fields.
		doc.Root.Remove(doc.AllConditions())
		active = append(active, doc)
	}
	return active, nil
}

// platformError refuses a document with on-cloud-platform.
func platformError(condition *tree.Node) error {
	return condition.Errorf("only the program knows its cloud platform; use on-profile instead")
}

// checkNeedsNoProfile returns an error if a document has a condition, which only a profile can decide. It also refuses
// a file of several Kubernetes manifests. Those are no sections of one file, and a merge would destroy them.
func (f *fileMerge) checkNeedsNoProfile() error {
	for i, doc := range f.Documents {
		conditions, platform := doc.AllConditions(), doc.ActivationValues(springboot.OnPlatform)
		switch isLater := !f.isFirstOfSource(i); {
		case len(conditions) > 0 && isLater:
			return doc.Root.Errorf("another document starts here; select among them with profile, such as prod or default")
		case len(conditions) > 0:
			return conditions[0].Errorf("the document depends on a profile; set profile, such as prod or default")
		case len(platform) > 0 && !f.isOnlyOfSource(i):
			return platformError(platform[0])
		case isLater && doc.Root.Member("apiVersion") != nil && doc.Root.Member("kind") != nil:
			return doc.Root.Errorf("another manifest starts here; read the file from one layer without a format, or split it")
		}
	}
	return nil
}

// isFirstOfSource reports whether f.documents[i] is the first document of its source file.
func (f *fileMerge) isFirstOfSource(i int) bool {
	return i == 0 || f.Documents[i].Source != f.Documents[i-1].Source
}

// isOnlyOfSource reports whether f.Documents[i] is the only document of its source file.
func (f *fileMerge) isOnlyOfSource(i int) bool {
	return f.isFirstOfSource(i) && (i+1 == len(f.Documents) || f.isFirstOfSource(i+1))
}

// isActive reports whether the document has no condition, or any of its expressions matches the active profiles. An
// invalid expression is an error even if another matches.
func isActive(doc *tree.Document, profiles map[string]bool) (bool, error) {
	expressions := listedNames(doc.EffectiveConditions()...)
	active := len(expressions) == 0
	for _, expression := range expressions {
		matches, valid := matchProfiles(expression, profiles)
		if !valid {
			return false, doc.AllConditions()[0].Errorf("the profile expression is invalid; use names with !, &, | and parentheses")
		}
		active = active || matches
	}
	return active, nil
}

// secondUnconditionalDocument looks for a YAML file with several documents and no condition, and returns the
// root of its second document, or nil. The documents may be separate objects, and no sections of one.
func (f *fileMerge) secondUnconditionalDocument() *tree.Node {
	conditional := map[*Part]bool{}
	for _, doc := range f.Documents {
		conditional[doc.Source] = conditional[doc.Source] || tree.IsConditional(doc)
	}
	for i, doc := range f.Documents {
		if !f.isFirstOfSource(i) && doc.Format == YAML && !conditional[doc.Source] {
			return doc.Root
		}
	}
	return nil
}

// maxConditionBytes limits the profile names in all sources together.
const maxConditionBytes = 64 << 10

// checkProfileBytes returns an error if the profile properties of all sources exceed maxConditionBytes.
func (f *fileMerge) checkProfileBytes() (err error) {
	var size docmodel.Size
	for _, doc := range f.Documents {
		// VisitProperty doesn't descend below its prefix, so each level of nesting needs its own prefix. measure
		// adds the length of the value to size.
		for _, prefix := range []string{
			springboot.ActivatePrefix, springboot.LegacyOnProfile, springboot.LegacyOnProfile + ".",
			springboot.LegacyOnProfile + ".group.",
		} {
			doc.Root.VisitProperty(prefix, func(_ string, value *tree.Node) {
				if err != nil {
					return
				}
				measureErr := value.Measure(YAML, &size, 0)
				if measureErr != nil || size.TextBytes > maxConditionBytes {
					err = value.Errorf("the names of profiles exceed %d bytes together; use fewer", maxConditionBytes)
				}
			})
		}
	}
	return err
}

// activeProfiles returns the profiles in the options, plus the profiles that spring.profiles.include and
// spring.profiles.group add in unconditional documents. For example, spring.profiles.group.prod: [db, mq] makes
// prod activate db and mq too. addingFields holds the fields that add profiles, for warnings.
func (f *fileMerge) activeProfiles() (active map[string]bool, addingFields []*tree.Node) {
	groups := map[string][]*tree.Node{}
	for _, doc := range f.Documents {
		if tree.IsConditional(doc) {
			continue
		}
		addingFields = append(addingFields, doc.Root.Property("spring.profiles.include")...)
		// Within a document, the items prod[0] and prod[1] add up to one group. A later document's definition of
		// the group replaces an earlier one.
		groupsInDocument := map[string][]*tree.Node{}
		doc.Root.VisitProperty("spring.profiles.group.", func(rest string, value *tree.Node) {
			name, _, _ := strings.Cut(rest, "[")
			groupsInDocument[name] = append(groupsInDocument[name], value)
			groups[name] = groupsInDocument[name]
		})
	}
	requested := f.requestedProfiles()
	// With the profile "default", the profiles that the files declare replace the requested one.
	declared := f.declaredProfiles(addingFields)
	if len(declared) > 0 {
		requested = nil
		addingFields = declared
	}
	active = map[string]bool{}
	// Activate each profile, and queue the members of the group with its name.
	pending := slices.Concat(requested, listedNames(addingFields...))
	for len(pending) > 0 {
		name := pending[0]
		pending = pending[1:]
		if active[name] {
			continue
		}
		active[name] = true
		pending = append(pending, listedNames(groups[name]...)...)
		addingFields = append(addingFields, groups[name]...)
	}
	return active, addingFields
}

// requestedProfiles returns the profiles that the options name, or nil.
func (f *fileMerge) requestedProfiles() []string {
	return listedNames(&tree.Node{Text: f.options.Profile})
}

// listedNames returns the items of lists and of comma-separated scalars, trimmed and without empty items. Both
// [prod, eu] and "prod, eu" give prod and eu.
func listedNames(values ...*tree.Node) (list []string) {
	for _, value := range values {
		for word := range strings.SplitSeq(value.Text, ",") {
			word = strings.TrimSpace(word)
			if word != "" {
				list = append(list, word)
			}
		}
		list = append(list, listedNames(value.Children...)...)
	}
	return list
}

// declaredProfiles returns the fields with which the files choose their profiles. The option Profile "default"
// stands for a program that starts without profiles. Spring Boot then uses spring.profiles.active and
// spring.profiles.include, whose values the caller passes as included. If they name no profile, it uses
// spring.profiles.default.
//
// The result is empty for any other Profile, and if a name is a placeholder that only the program can resolve.
func (f *fileMerge) declaredProfiles(included []*tree.Node) []*tree.Node {
	if f.options.Profile != "default" {
		return nil
	}
	declared := slices.Concat(f.lastUnconditional("spring.profiles.active"), included)
	if len(listedNames(declared...)) == 0 {
		declared = f.lastUnconditional("spring.profiles.default")
	}
	names := listedNames(declared...)
	if slices.ContainsFunc(names, isPlaceholder) {
		f.warn(declared[0], warnUnknownProfile)
		return nil
	}
	if len(names) == 0 {
		return nil
	}
	return declared
}

// warnOfConditionalDefault warns of spring.profiles.default in a conditional document. Spring Boot obeys it
// there, but declaredProfiles doesn't.
func (f *fileMerge) warnOfConditionalDefault() {
	if f.options.Profile != "default" {
		return
	}
	for _, doc := range f.Documents {
		values := doc.Root.Property("spring.profiles.default")
		if len(values) > 0 && tree.IsConditional(doc) {
			f.warn(values[0], "the render ignores a default profile in a document with a condition, unlike Spring Boot; set profile to that name")
		}
	}
}

// isPlaceholder matches Spring's ${name} and Maven's @name@.
func isPlaceholder(name string) bool {
	return strings.Contains(name, "${") || strings.HasPrefix(name, "@")
}

// lastUnconditional returns a property's values in the last document that has it and no condition.
func (f *fileMerge) lastUnconditional(name string) []*tree.Node {
	for _, doc := range slices.Backward(f.Documents) {
		values := doc.Root.Property(name)
		if len(values) == 0 || tree.IsConditional(doc) {
			continue
		}
		// Several values are either the items of a list, as in name[0], or a repeated property, of which the
		// last wins.
		if last := values[len(values)-1]; !strings.HasSuffix(last.Name, "]") {
			return []*tree.Node{last}
		}
		return values
	}
	return nil
}

// DecodeProfile is like Decode, but first merges the documents that Spring profiles select. profile lists the
// active profiles, separated by commas.
func DecodeProfile(value []byte, mediaType, profile string) (any, error) {
	merged, err := new(Workspace).RenderFile([]Part{{MediaType: mediaType, Value: value}}, FileOptions{
		Format:  JSON,
		Profile: profile,
	})
	if renderErr, ok := errors.AsType[*RenderError](err); ok {
		return nil, docmodel.BadDocument("%s", renderErr.Reason)
	} else if err != nil {
		return nil, err
	}
	return plain.DecodeJSON(merged.Bytes)
}

// chooseConditionRules sets UsesSpringRules for each document. Call it before selecting documents. There are two
// ways to read conditions:
//
//   - The exact rules recognize only the exact name on-profile, and use every repetition of it.
//   - Spring Boot's rules accept other spellings, and use only the last repetition.
func (f *fileMerge) chooseConditionRules() {
	for i, doc := range f.Documents {
		if !docmodel.HasProfiles(doc.Format) {
			continue
		}
		condition, rulesDiffer := doc.CompareConditionRules()
		if !rulesDiffer {
			continue
		}
		if f.options.Profile == "" && f.isOnlyOfSource(i) {
			// Without a profile, selectDocuments refuses a document with a condition. Spring Boot's rules may find a
			// condition that the exact rules miss. Released versions render such a file if it has only one document,
			// so keep the exact rules for it.
			f.warn(condition, "the document depends on a profile, but the result has its fields; set profile, such as prod or default")
			continue
		}
		doc.UsesSpringRules = true
		f.warnOfTwoConditions(doc)
	}
}

// warnOfTwoConditions warns if a document spells its condition in two ways, which suggests two documents without a
// valid separator.
func (f *fileMerge) warnOfTwoConditions(doc *tree.Document) {
	conditions := doc.ActivationValues(springboot.OnProfile)
	for _, condition := range conditions {
		isListItem := strings.Contains(condition.Name, "[") // as in on-profile[1]
		if condition.Name != conditions[0].Name && !isListItem {
			f.warn(conditions[0], "the document has two conditions, and Spring Boot would use only one; check the #--- between them")
			return
		}
	}
}

// splitsAt reports whether a "#---" line starts a document, as in Spring Boot. A separator with trailing white space
// does so only with a profile, so that a released render without one keeps its bytes.
func (f *fileMerge) splitsAt(s flatfile.Separator) bool {
	return s.Spring && (s.Exact || f.options.Profile != "")
}
