// The tab's session storage. It may be disabled or full, so callers keep their own copy.

/** Returns a stored value, or null. @param {string} name @returns {any} */
export function readStorage(name) {
  try {
    return JSON.parse(sessionStorage.getItem(`conclave.${name}`) ?? 'null');
  } catch {
    return null;
  }
}

/** Stores a value, and returns whether it will survive a reload. @param {string} name @param {unknown} value */
export function writeStorage(name, value) {
  try {
    // If the write fails, an older copy must not come back after a reload.
    sessionStorage.removeItem(`conclave.${name}`);
    sessionStorage.setItem(`conclave.${name}`, JSON.stringify(value));
    return true;
  } catch {
    return false;
  }
}
