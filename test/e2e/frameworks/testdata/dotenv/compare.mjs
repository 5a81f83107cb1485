// Loads each set with the parser of node --env-file.
import { readFileSync } from "node:fs";
import { isDeepStrictEqual, parseEnv } from "node:util";

/**
 * @param {string} folder
 * @param {string[]} names
 * @returns {Record<string, string>}
 */
function load(folder, names) {
  const texts = names.map((name) => readFileSync(`${folder}/${name}`, "utf8"));
  if (names[0] !== "variables") return Object.assign({}, ...texts.map((text) => parseEnv(text)));
  // The agent passes these to the program.
  const assignments = [...texts[0].matchAll(/(\w+)='((?:[^']|'\\'')*)'\n/g)];
  return Object.fromEntries(assignments.map(([, name, value]) => [name, value.replaceAll("'\\''", "'")]));
}

for (const line of readFileSync("index", "utf8").trim().split("\n")) {
  const [n, , , merged, ...sources] = line.split("|");
  const want = load(`${n}/sources`, sources);
  const got = load(`${n}/merged`, [merged]);
  console.log(isDeepStrictEqual(got, want) ? "equal" : `differs\t${JSON.stringify(got)}, not ${JSON.stringify(want)}`);
}
