export { type RecipeState, RecipeStateError } from '../lifecycle/recipe-state.ts';
