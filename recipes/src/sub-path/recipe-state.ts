export { type RecipeState, RecipeStateError } from '../recipe-state.ts';
