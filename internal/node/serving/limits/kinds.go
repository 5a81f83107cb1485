package limits

import "github.com/conclave-dev/conclave/pkg/access"

// kind describes one limit.
type kind struct {
	// name is Use.Name. Names are released as values of a metric's label.
	name string
	// noun completes the sentence "namespace pay has used 95% of". A %d stands for the limit.
	noun string
	// right is the permission that reveals the use, on its namespace or else on the store. Every caller may see a
	// kind without a right, because /v1/cluster already shows the members' memory and disks.
	right access.Right
	// advice is empty for the quotas and the disks, whose advice depends on the data that fills them.
	advice string
}

var (
	storeQuota     = &kind{name: "store_quota", noun: "its quota"}
	namespaceQuota = &kind{name: "namespace_quota", noun: "its quota", right: access.Read}
	releases       = &kind{
		name: "releases", noun: "its %d releases", right: access.Read,
		advice: "delete unused ones with conclave release delete",
	}
	channels = &kind{
		name: "channels", noun: "its %d channels", right: access.Read,
		advice: "delete unused ones with conclave channel delete",
	}
	schemas = &kind{
		name: "schemas", noun: "its %d schemas", right: access.Read,
		advice: "delete unused ones with conclave schema delete",
	}
	namespaceSettings = &kind{
		name: "namespace_settings", noun: "its %d namespace quotas", right: access.Settings,
		advice: "remove those of unused namespaces with conclave settings reset NAMESPACE",
	}
	tokens = &kind{
		name: "tokens", noun: "its %d tokens", right: access.Access, advice: TokenAdvice,
	}
	revocations = &kind{
		name: "revocations", noun: "its %d revocations", right: access.Access, advice: RevocationAdvice,
	}
	accessRules = &kind{
		name: "access_rules", noun: "its %d access rules", right: access.Access,
		advice: "merge or remove rules with conclave access edit",
	}
	accessGroups = &kind{
		name: "access_groups", noun: "its %d groups", right: access.Access,
		advice: "remove unused ones with conclave access edit",
	}
	accessDocumentSize = &kind{
		name: "access_document_size", noun: "the %d bytes of its access document", right: access.Access,
		advice: "shorten it with conclave access edit",
	}
	accessDocuments = &kind{
		name: "access_documents", noun: "its %d access documents", right: access.Access,
		advice: "delete those of unused namespaces with conclave access delete NAMESPACE",
	}
	accessMemory = &kind{
		name: "access_memory", noun: "the memory for the namespaces' access documents", right: access.Access,
		advice: "shorten the largest, or delete those of unused namespaces with conclave access delete NAMESPACE",
	}
	disk = &kind{name: "disk", noun: "the disk space that writes may take"}
)

// TokenAdvice says how to make room for a token.
const TokenAdvice = "delete unused tokens with conclave access token delete"

// RevocationAdvice says how to make room for a revocation. A node drops only those that it can prove to be dead.
const RevocationAdvice = "remove the revocations of deleted pods and tokens, and of expired certificates, with conclave access edit"
