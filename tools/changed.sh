#!/usr/bin/env bash
# changed.sh BASE prints the packages with files that differ from the commit BASE, untracked ones included.
# changed.sh BASE importers adds the packages whose source or tests import one of them directly.
set -euo pipefail
cd "$(dirname "$0")/.."
files=$(git diff --name-only "$1" && git ls-files --others --exclude-standard)
go list -f '{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}' ./... |
	FILES=$files awk -v module="$(go list -m)" -v importers="${2:-}" '
		{ imports[$1] = $0 }
		END {
			count = split(ENVIRON["FILES"], files, "\n")
			for (i = 1; i <= count; i++) {
				# A file belongs to the nearest package above it, as testdata and embedded files do.
				for (path = module "/" files[i]; !(path in imports) && sub(/\/[^\/]*$/, "", path);) {}
				if (path in imports) changed[path] = 1
			}
			for (path in imports) {
				count = importers ? split(imports[path], used, " ") : split(path, used, " ")
				for (i = 1; i <= count; i++) if (used[i] in changed) { print "." substr(path, length(module) + 1); break }
			}
		}' | sort
