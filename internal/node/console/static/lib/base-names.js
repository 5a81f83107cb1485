// Code generated from layered.UsualBaseNames by "make golden". DO NOT EDIT.
export const BASE_NAMES = ['base', 'common', 'default', 'defaults', 'global', 'shared'];
